//! The rows of the damage matrix, applied to a zip file with the members of the same backup.
//!
//! The page of the matrix compares programs that read tar, so zip has no column there. The oracle here is unzip.

use veritar::{Outcome, Verdict};
use veritar_testkit::damage::{self, Marks};
use veritar_testkit::products::{mke, pack};

use crate::support::shell::Shell;
use crate::support::{by_tier, program, verify_source, whole};

/// The damaged field is the compression method of the first member. The damaged trailer is the end record.
const MARKS: Marks = Marks { magic: 0, field: 8, check_from_end: 10 };

/// With this exit code, unzip has warned, but has read all members.
const UNZIP_WARNING: i32 = 1;

#[test]
fn a_damaged_zip_passes_only_if_its_members_are_unchanged() {
    let test = "a_damaged_zip_passes_only_if_its_members_are_unchanged";
    if !program(test, "bsdtar") || !program(test, "unzip") {
        return;
    }
    let shell = Shell::new("true");
    shell.write("backup.tar", &pack(&mke()));
    assert_eq!(shell.run("bsdtar -cf backup.zip --format=zip @backup.tar").0, 0);
    let verify = |name: &str| -> Outcome { verify_source(name, whole(&shell.read(name)), 1) };
    let intact = verify("backup.zip");
    assert_eq!((intact.verdict, intact.content), (Verdict::Pass, verify("backup.tar").content));

    for damaged in damage::wrapped("zip", &shell.read("backup.zip"), MARKS).into_iter().step_by(by_tier(3, 1)) {
        shell.write("damaged.zip", &damaged.bytes);
        let outcome = verify("damaged.zip");
        if outcome.verdict == Verdict::Pass {
            assert_eq!(outcome.content, intact.content, "{}", damaged.row);
            assert!(shell.run("unzip -tqq damaged.zip").0 <= UNZIP_WARNING, "{}", damaged.row);
        }
    }
}
