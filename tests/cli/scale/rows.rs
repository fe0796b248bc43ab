//! Faults among the many similar rows of DTR, which are checked in batches.

use std::fs::File;

use support::shell::Shell;
use veritar_testkit::products::large_registry::{self, LargeRegistry, TABLES};
use veritar_testkit::products::{Member, pack};

use super::{findings, report};

/// Returns the code and the member of each error, in a fixed order.
fn errors(shell: &Shell, command: &str) -> Vec<String> {
    let (_, report) = report(shell, command);
    let mut errors = Vec::new();
    for finding in report["archives"][0]["findings"].as_array().unwrap() {
        if finding["severity"] == "error" {
            let member = finding["entry"].as_str().unwrap_or_default().replace(TABLES, "");
            errors.push(format!("{} {member}", finding["code"].as_str().unwrap()));
        }
    }
    errors.sort();
    errors
}

fn row<'m>(members: &'m mut [Member], name: &str) -> &'m mut Member {
    members.iter_mut().find(|member| member.name.ends_with(name)).unwrap()
}

#[test]
fn every_faulty_row_is_found_with_any_number_of_threads() {
    let mut members: Vec<Member> = LargeRegistry::new(450).metadata().collect();
    let large_row = format!(r#"{{"id":"{:036}","note":"{}"}}"#, 4390, "x".repeat(70_000));
    for (name, content) in [
        ("/events/0", "{"),
        ("/events/256", "{"),
        ("/events/257", "[]"),
        ("/events/3000", &format!(r#"{{"id":"{:036}"}}"#, 7)),
        ("/events/4400", &large_row),
        ("/events/4499", ""),
        ("/tags/300", r#"{"pk":"x","repository":"team/app0","digestPK":"gone"}"#),
    ] {
        row(&mut members, name).content = Some(content.into());
    }
    members.retain(|member| !member.name.ends_with("/events/2222"));
    members.pop();

    let shell = Shell::new("true");
    shell.write("dtr.tar", &pack(&members));
    let expected = [
        "json/empty /events/257",
        "json/malformed /events/0",
        "json/malformed /events/256",
        "json/malformed /events/4499",
        "reference/duplicate /events/3000",
        "reference/duplicate /events/4400",
        "reference/missing /manifests/449",
        "reference/missing /tags/300",
        "rule/gap ",
        "rule/size /events/4499",
    ];
    for options in ["--threads 1", "--threads 2 --hash none", "--threads 8"] {
        assert_eq!(errors(&shell, &format!("veritar verify dtr.tar {options}")), expected, "{options}");
    }
}

#[test]
fn a_rule_set_that_changes_an_inherited_rule_keeps_its_own_references() {
    let mut members: Vec<Member> = LargeRegistry::new(9).metadata().collect();
    members.pop();
    row(&mut members, "/blobs/9").mode = 0o644;
    let shell = Shell::new("true");
    shell.write("dtr.tar", &pack(&members));

    let lost = "reference/missing /manifests/8";
    for (keys, expected) in [
        ("path = '*/rethink/blobs/*'", vec![lost]),
        ("path = '*/rethink/blobs/{[!1],??}'", vec!["reference/missing /manifests/0", lost]),
        (
            "path = '*/rethink/blobs/*'\ncount = { min = 26, max = 26 }\nmode.max = '0600'",
            vec![lost, "rule/mode /blobs/9"],
        ),
        ("path = '*/rethink/blobs/*'\ncount.max = 25", vec![lost, "rule/too-many "]),
    ] {
        let rules = format!(
            "schema = 1\nid = 'site'\nextends = 'dtr-2.9'\n[[entry]]\nid = 'blobs'\nkind = 'file'\nseverity = 'error'\n{keys}
             probe = {{ kind = 'json', required = ['/id', '/sha256sum'], defines = ['/sha256sum'] }}"
        );
        shell.write("site.toml", rules.as_bytes());
        assert_eq!(errors(&shell, "veritar verify dtr.tar --rules auto --rules site.toml"), expected, "{keys}");
    }
}

#[test]
#[ignore = "nightly: reads a large input"]
fn the_last_of_three_million_rows_is_missed_in_bounded_memory() {
    let (shell, registry) = (Shell::new("true"), LargeRegistry::new(200_000));
    let members = registry.metadata().filter(|member| !member.name.ends_with("/blobs/599999"));
    large_registry::write(members, File::create(shell.ok("printf %s $PWD/dtr.tar")).unwrap()).unwrap();
    let (exit, report) = report(&shell, "veritar verify dtr.tar");
    assert_eq!((exit, findings(&report["archives"][0], "reference/", "code")), (1, vec!["reference/missing"]));
}
