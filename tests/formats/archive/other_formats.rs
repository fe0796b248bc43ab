//! For files in other formats than tar, the verdict names the format. The programs of each format write the files.

use support::{programs, run_with_paths, verify_file};
use veritar_verify::Verdict;

/// Program, arguments, and a part of the message. `OUT` stands for the file to write, `IN` for a tar and `DIR` for a
/// folder.
const WRITERS: &[(&str, &str, &str)] = &[
    ("genisoimage", "-quiet -o OUT DIR", "ISO 9660"),
    ("genisoimage", "-quiet -J -R -udf -o OUT DIR", "ISO 9660"),
    ("bsdtar", "-cf OUT --format=iso9660 -C DIR .", "ISO 9660"),
    ("bsdtar", "-cf OUT --format=7zip -C DIR .", "7z"),
    ("bsdtar", "-cf OUT --format=xar -C DIR .", "xar"),
    ("bsdtar", "-cf OUT --format=warc -C DIR .", "WARC"),
    ("bsdtar", "-cf OUT --format=shar -C DIR .", "shell archive"),
    ("bsdtar", "-cf OUT --format=mtree -C DIR .", "mtree"),
    ("bsdtar", "-cf OUT --uuencode -C DIR .", "uudecode"),
    ("bsdtar", "-cf OUT --b64encode -C DIR .", "uudecode"),
    ("bsdtar", "-cf OUT --lzma -C DIR .", "lzma"),
    ("bsdtar", "-cf OUT --lzop -C DIR .", "lzop"),
    ("ar", "rc OUT IN", "ar archive"),
    ("mksquashfs", "DIR OUT -quiet -no-progress", "squashfs"),
    ("lzop", "-o OUT IN", "lzop"),
    ("gpg", "--quiet --homedir DIR --output OUT --enarmor IN", "gpg --dearmor"),
    ("qemu-img", "convert -O qcow2 IN OUT", "qcow2"),
    ("qemu-img", "convert -O vmdk IN OUT", "VMDK"),
    ("qemu-img", "convert -O vpc IN OUT", "VHD"),
    ("qemu-img", "convert -O vhdx IN OUT", "VHDX"),
    ("qemu-img", "convert -O vdi IN OUT", "VDI"),
    ("mkfs.ext4", "-q -F OUT 2M", "ext file system"),
];

#[test]
fn other_formats_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let (input, directory) = (folder.path().join("in.tar"), folder.path().join("directory"));
    std::fs::create_dir(&directory).unwrap();
    std::fs::write(directory.join("notes"), "some text\n".repeat(1_000)).unwrap();
    std::fs::write(&input, veritar_testkit::products::pack(&veritar_testkit::products::dtr())).unwrap();
    let mut failures = Vec::new();
    for (index, (name, arguments, expected)) in WRITERS.iter().enumerate() {
        // bsdtar may start lzop instead of using its library.
        let helpers: &[&str] = if arguments.contains("--lzop") { &["lzop"] } else { &[] };
        if !programs(&[&[*name], helpers].concat()) {
            continue;
        }
        let output = folder.path().join(format!("{index}.out"));
        let result = run_with_paths(name, arguments, &[("OUT", &output), ("IN", &input), ("DIR", &directory)]);
        if !result.status.success() {
            failures.push(format!("{name} {arguments}: {result:?}"));
            continue;
        }
        let outcome = verify_file(&output, 1);
        let error = outcome.findings.first().map(|finding| (finding.code.id, finding.message.as_str()));
        let is_named = error.is_some_and(|(code, message)| {
            ["source/other-archive", "source/no-archive"].contains(&code) && message.contains(expected)
        });
        if !is_named || outcome.verdict == Verdict::Pass {
            failures.push(format!("{name} {arguments}: {error:?}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
