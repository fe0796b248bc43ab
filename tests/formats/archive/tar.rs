//! The tar reader: sparse files, GNU incremental and multi-volume archives, salvage, and sizes that must be refused.

use std::io::{Read, Seek, SeekFrom, Write};
use std::path::Path;

use support::digest::sha256;
use support::launch::tool;
use support::rows::read;
use support::{corpora, corpus, pieces, program, whole};
use veritar_archive::tar::{AnomalyKind, Frame, Parser, Step};
use veritar_archive::{MemberAction, Segment, Sink, WalkOptions, walk_tar};
use veritar_core::{Depth, Entry, Finding, Limits, code};
use veritar_io::{BufferedSource, ReaderStream, Source};
use veritar_testkit::depth::gnu_sparse;
use veritar_testkit::tarball::{GNU, Header, Tarball, V7, octal};

/// Offset and length of each region with data in a sparse file.
type Regions<'a> = &'a [(u64, usize)];

fn create_sparse_file(path: &Path, regions: Regions<'_>, size: u64) {
    let mut file = std::fs::File::create(path).unwrap();
    for (index, (offset, bytes)) in regions.iter().enumerate() {
        file.seek(SeekFrom::Start(*offset)).unwrap();
        file.write_all(&vec![b'a' + index as u8; *bytes]).unwrap();
    }
    file.set_len(size).unwrap();
}

#[test]
fn reads_every_sparse_format_of_gnu_tar() {
    if !program("tar") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let many: Vec<(u64, usize)> = (0..60).map(|index| (index * 65_536, 4096)).collect();
    let files: [(&str, Regions<'_>, u64); 5] = [
        ("hole-last", &[(0, 4096)], 1 << 20),
        ("hole-first", &[(1 << 20, 5000)], (1 << 20) + 5000),
        ("only-a-hole", &[], 300_000),
        ("many", &many, 4 << 20),
        ("odd-size", &[(131_072, 777)], 262_145),
    ];
    for (name, regions, size) in files {
        create_sparse_file(&folder.path().join(name), regions, size);
    }
    let expected: Vec<(String, String, u64)> = files
        .iter()
        .map(|(name, _, size)| ((*name).to_owned(), sha256(&std::fs::read(folder.path().join(name)).unwrap()), *size))
        .collect();
    for options in [
        &["--format=gnu"][..],
        &["--format=pax", "--sparse-version=0.0"],
        &["--format=pax", "--sparse-version=0.1"],
        &["--format=pax", "--sparse-version=1.0"],
    ] {
        let archive = folder.path().join("archive.tar");
        let mut command = tool("tar");
        command.arg("--create").arg("--sparse").args(options).arg("--file").arg(&archive).arg("-C").arg(folder.path());
        command.args(files.iter().map(|(name, ..)| name));
        assert!(command.status().unwrap().success());
        let bytes = std::fs::read(&archive).unwrap();
        // Otherwise the files were not stored sparse.
        assert!(bytes.len() < 1 << 20, "{options:?}: {} bytes", bytes.len());
        for source in [whole(&bytes), pieces(&bytes, &[511, 513, 1])] {
            let (rows, outcome) = read(source, false);
            let actual: Vec<_> =
                rows.iter().map(|row| (row.path.clone(), row.sha256.clone().unwrap_or_default(), row.size)).collect();
            assert_eq!(actual, expected, "{options:?}");
            let unexpected: Vec<_> =
                outcome.findings.iter().filter(|finding| finding.code != &code::TAR_SPARSE).collect();
            assert!(unexpected.is_empty(), "{options:?}: {unexpected:?}");
        }
    }
}

/// The digests that CPython's tests expect of the members of `testtar.tar` (Lib/test/test_tarfile.py).
#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_agrees_with_cpython_on_the_content_of_every_file_type() {
    const REGULAR: &str = "e09e4bc8b3c9d9177e77256353b36c159f5f040531bbd4b024a8f9b9196c71ce";
    const SPARSE: &str = "4f05a776071146756345ceee937b33fc5644f5a96b9780d1c7d6a32cdf164d7b";
    let corpora = corpora();
    let (rows, _) = read(whole(&std::fs::read(corpora.join("tar/cpython/testtar.tar")).unwrap()), false);
    for (path, digest) in [
        ("ustar/regtype", REGULAR),
        ("ustar/conttype", REGULAR),
        ("ustar/sparse", SPARSE),
        ("gnu/sparse", SPARSE),
        ("gnu/sparse-0.0", SPARSE),
        ("gnu/sparse-0.1", SPARSE),
        ("gnu/sparse-1.0", SPARSE),
        ("misc/regtype-xstar", REGULAR),
        ("pax/regtype4", REGULAR),
    ] {
        let row = rows.iter().find(|row| row.path == path).unwrap_or_else(|| panic!("no {path}"));
        assert_eq!(row.sha256.as_deref(), Some(digest), "{path}");
    }
}

#[test]
fn incremental_archives_say_how_to_restore_them() {
    if !program("tar") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    std::fs::create_dir(&data).unwrap();
    std::fs::write(data.join("old"), "old").unwrap();
    let run = |archive: &str| {
        let mut command = tool("tar");
        command.arg("--create").arg("--file").arg(folder.path().join(archive)).arg("--listed-incremental");
        command.arg(folder.path().join("snapshot")).arg("-C").arg(folder.path()).arg("data").status().unwrap()
    };
    assert!(run("full.tar").success());
    // GNU tar only stores files that are newer than the previous run.
    std::fs::write(data.join("new"), "new").unwrap();
    let later = std::time::SystemTime::now() + std::time::Duration::from_secs(2);
    std::fs::File::open(data.join("new")).unwrap().set_modified(later).unwrap();
    assert!(run("later.tar").success());
    for (archive, needs_earlier) in [("full.tar", false), ("later.tar", true)] {
        let path = folder.path().join(archive);
        let (_, outcome) = read(whole(&std::fs::read(&path).unwrap()), false);
        let is_warning =
            |found: &Finding| found.code == &code::TAR_INCREMENTAL && found.severity > code::Severity::Info;
        assert_eq!(outcome.findings.iter().any(is_warning), needs_earlier, "{archive}: {:?}", outcome.findings);
        // The advice needs no --verbose, and is no warning.
        let path = path.to_str().unwrap();
        let (exit, shown, _) = support::launch::run(&["verify", "--rules", "none", path]);
        assert_eq!(exit, 0, "{shown}");
        assert!(shown.contains("info[tar/access-times]"), "{shown}");
        if program("python3") {
            let names = tool("python3").args(["-m", "tarfile", "-l", path]).output().unwrap().stdout;
            let names = String::from_utf8(names).unwrap();
            let is_numeric = |name: &str| name.split('/').next().unwrap().bytes().all(|byte| byte.is_ascii_digit());
            assert!(names.lines().count() > 1 && names.lines().all(is_numeric), "{names}");
        }
    }
}

/// GNU tar restores both formats in the same way: it removes what the list does not name, and needs the archives
/// before.
#[test]
fn incremental_archives_in_pax_format_are_reported_like_those_in_gnu_format() {
    if !program("tar") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    // The file `old` is older than the list of the last backup.
    let script = "mkdir data data/sub; touch -d 2020-01-01 data/old data/sub/old; tar -g first -cf /dev/null data; echo > data/new
        for format in gnu posix; do
            cp first $format.snapshot; tar --format=$format -g $format.snapshot -cf $format.tar data
            mkdir -p $format/data; touch $format/data/deleted; tar -C $format -G -xf $format.tar; ls $format/data > $format.list
        done; cmp gnu.list posix.list";
    let output = tool("sh").args(["-e", "-c", script]).current_dir(folder.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let [gnu, posix] = ["gnu.tar", "posix.tar"].map(|name| {
        let (_, outcome) = read(whole(&std::fs::read(folder.path().join(name)).unwrap()), false);
        let found = outcome.findings.into_iter().filter(|found| found.code == &code::TAR_INCREMENTAL);
        found.map(|found| (found.severity, found.location.entry, found.message)).collect::<Vec<_>>()
    });
    assert!(gnu.len() == 2 && gnu.iter().any(|(severity, ..)| *severity == code::Severity::Warning), "{gnu:?}");
    assert_eq!(gnu, posix);
}

/// After a crash, the last members can be zeros. Writers fill the last record with zeros, too, and a record has one of
/// few sizes.
#[test]
fn zeros_at_the_end_must_fill_a_record() {
    for (kib, zeros_kib, is_usual) in [
        (100, 10, true),
        (100, 20, true),
        (1009, 60, false),
        (1009, 16, false),
        (1024, 60, true),
        (960, 60, true),
        (4096, 4000, true),
    ] {
        let content = vec![b'x'; (kib - zeros_kib) * 1024 - 512];
        let mut tar = Tarball::default().file("a", &content).0;
        tar.resize(kib * 1024, 0);
        let outcome = support::verify_source("made", whole(&tar), 1);
        let is_reported = outcome.findings.iter().any(|finding| finding.code == &code::TAR_ZEROS_AT_END);
        assert_eq!(is_reported, !is_usual, "{kib} {zeros_kib}: {:#?}", outcome.findings);
    }
}

/// The anomalies of a tar with `head`, `bytes` of content, and `tail`.
fn anomalies(head: &[u8], bytes: u64, tail: &[u8]) -> Vec<AnomalyKind> {
    let content = vec![b'x'; 1 << 20];
    let (mut parser, mut left, mut rest) = (Parser::new(&Limits::default()), bytes, tail);
    assert!(matches!(parser.step(head, false), Step::Frame { consumed: 512, .. }));
    loop {
        let length = usize::try_from(left).unwrap().min(content.len());
        let input = if left > 0 { &content[..length] } else { rest };
        let consumed = match parser.step(input, left == 0) {
            Step::Frame { frame: Frame::Payload(bytes), .. } => {
                parser.advance(bytes);
                usize::try_from(bytes).unwrap()
            }
            Step::Frame { consumed, .. } => consumed,
            Step::Need(bytes) => panic!("needs {bytes} bytes"),
            Step::End => return parser.drain_anomalies().map(|anomaly| anomaly.kind).collect(),
        };
        match left {
            0 => rest = &rest[consumed..],
            _ => left -= consumed as u64,
        }
    }
}

/// Files of 8 GiB and more do not fit into the size field. Old versions of tar-stream write its greatest number, those
/// of .NET and squashfs-tools-ng leave out the upper bits.
#[test]
fn sizes_that_do_not_fit_are_named() {
    const GIB: u64 = 1 << 30;
    let member = |size: u64| Header { name: b"disk.img", size: octal(size), ..Header::default() }.block();
    let after = Tarball::default().file("after", b"x").end();
    let sizes = |head: &[u8], bytes: u64, tail: &[u8]| {
        let found = anomalies(head, bytes, tail).into_iter();
        found
            .filter_map(|kind| if let AnomalyKind::SizeOverflow { size } = kind { Some(size) } else { None })
            .collect::<Vec<_>>()
    };
    let size = 8 * GIB + 1024;
    assert_eq!(sizes(&member(1024), size, &after), [Some(size)]);
    // The last member, and one whose size loses 4 GiB.
    assert_eq!(sizes(&member(1024), size, &[0; 1024]), [Some(size)]);
    assert_eq!(sizes(&member(4 * GIB + 512), size - 512, &after), [Some(size - 512)]);
    assert_eq!(sizes(&member(8 * GIB - 1), 9 * GIB, &after), [None]);
    // Other damage has another cause.
    assert_eq!(sizes(&member(1024), 5120, &after), []);
    assert_eq!(sizes(&member(1024), size + 20_480, &after), []);
}

/// GNU tar numbers the label of each volume. A first volume without a label looks like an archive whose writer was
/// killed, so it fails.
#[test]
fn volumes_are_told_from_damage() {
    if !program("tar") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let path = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    // A label, a header and 9,216 bytes fill a volume, so one volume ends between two members.
    std::fs::write(path("a"), vec![b'x'; 9_216]).unwrap();
    std::fs::write(path("b"), vec![b'x'; 15_000]).unwrap();
    let advice = "its option `--volumes`";
    let verify = |name: &str| support::launch::run(&["verify", "--rules", "none", &path(name)]);
    for (format, label, first) in [
        ("gnu", Some("--label=nightly"), (3, "tar/next-volume")),
        ("gnu", None, (1, "tar/truncated")),
        ("posix", Some("--label=nightly"), (3, "tar/next-volume")),
        ("posix", None, (1, "tar/truncated")),
    ] {
        let volumes = ["1.tar", "2.tar", "3.tar", "4.tar"].map(path);
        let next = format!("--new-volume-script=echo {}/$TAR_VOLUME.tar >&$TAR_FD", folder.path().display());
        let mut command = tool("tar");
        command.args(["--create", "--multi-volume", "--tape-length=10", &format!("--format={format}"), &next]);
        command.args(label).args(["--file", &volumes[0], "-C"]).arg(folder.path()).args(["a", "b"]);
        assert!(command.status().unwrap().success());
        let (exit, shown, _) = verify("1.tar");
        assert_eq!(exit, first.0, "{format} {label:?}: {shown}");
        assert!(shown.contains(first.1) && shown.contains(advice), "{format} {label:?}: {shown}");
        // Later volumes begin with the rest of a member, or have a label.
        let (exit, shown, _) = verify("2.tar");
        assert_eq!(exit, 3, "{format} {label:?}: {shown}");
        assert!(!shown.contains("tar/truncated"), "{shown}");
        let mut list = tool("tar");
        list.args(["--list", "--multi-volume"]);
        for volume in volumes.iter().filter(|volume| Path::new(volume).exists()) {
            list.args(["--file", volume]);
        }
        let listed = list.output().unwrap();
        assert!(listed.status.success(), "{}", String::from_utf8_lossy(&listed.stderr));
        volumes.iter().for_each(|volume| drop(std::fs::remove_file(volume)));
    }
    // An archive whose writer was killed between two records.
    let killed = "tar --create --file=- a b | head --bytes=20480 > killed.tar";
    assert!(tool("sh").args(["-c", killed]).current_dir(folder.path()).status().unwrap().success());
    let (exit, shown, _) = verify("killed.tar");
    assert!(exit == 1 && shown.contains("tar was interrupted"), "{shown}");
}

/// File systems allow names of 255 bytes.
#[test]
fn names_that_no_file_system_restores_are_errors() {
    let has_tar = program("tar");
    for (bytes, is_error) in [(255, false), (256, true)] {
        let name = "n".repeat(bytes);
        for path in [name.clone(), format!("d/{name}"), format!("{name}/f")] {
            let header = Header { name: b"short", size: octal(1), magic: GNU, ..Header::default() };
            let tar = Tarball::default().extension(b'L', format!("{path}\0").as_bytes()).header(&header);
            let bytes = tar.content(b"x").end();
            let (_, outcome) = read(whole(&bytes), false);
            let mut errors = outcome.findings.iter().filter(|found| found.severity == code::Severity::Error);
            assert_eq!(errors.next().map(|found| found.code), is_error.then_some(&code::TAR_LONG_PATH), "{path}");
            if !has_tar {
                continue;
            }
            let folder = tempfile::tempdir().unwrap();
            std::fs::write(folder.path().join("archive"), bytes).unwrap();
            let extract = tool("tar").args(["-xf", "archive"]).current_dir(folder.path()).output().unwrap();
            assert_eq!(extract.status.success(), !is_error, "{path}");
            assert_eq!(folder.path().join(&path).is_file(), !is_error, "{path}");
        }
    }
}

/// Five files whose content is their name, 200 times.
fn five_files() -> Vec<u8> {
    let mut tar = Tarball::default();
    for name in ["one", "two", "three", "four", "five"] {
        tar = tar.file(name, name.repeat(200).as_bytes());
    }
    tar.end()
}

/// Damages an archive.
type Damage = fn(&mut Vec<u8>);
/// Names, whether they were salvaged, and whether they are complete.
type Salvaged<'a> = &'a [(&'a str, bool, bool)];

/// Each search for a header gets the whole rest of a mapped file, and must not go through all of it.
#[test]
fn salvage_takes_linear_time() {
    let mut tar = Tarball::default().file("first", b"");
    for index in 0..10_000 {
        let name = format!("{index}");
        tar = tar.content(&[1; 512]).header(&Header { name: name.as_bytes(), magic: V7, ..Header::default() });
    }
    let (rows, _) = read(whole(&tar.end()), true);
    assert_eq!(rows.len(), 10_001);
    assert!(rows.iter().skip(1).all(|row| row.salvaged));
}

#[test]
fn salvages_members_after_damage() {
    let cases: [(&str, Damage, Salvaged<'_>); 4] = [
        // Loses a header, and so its member.
        (
            "overwritten",
            |bytes| bytes[1536..1700].fill(b'x'),
            &[("one", false, true), ("three", true, true), ("four", true, true), ("five", true, true)],
        ),
        // Moves all later headers.
        (
            "inserted",
            |bytes| drop(bytes.splice(700..700, [b'-'; 100])),
            &[
                ("one", false, true),
                ("two", true, true),
                ("three", true, true),
                ("four", true, true),
                ("five", true, true),
            ],
        ),
        // The next header comes before the end of the member.
        (
            "deleted",
            |bytes| drop(bytes.drain(700..800)),
            &[
                ("one", false, false),
                ("two", true, true),
                ("three", true, true),
                ("four", true, true),
                ("five", true, true),
            ],
        ),
        (
            "truncated",
            |bytes| bytes.truncate(5700),
            &[("one", false, true), ("two", false, true), ("three", false, true), ("four", false, false)],
        ),
    ];
    for (name, damage, expected) in cases {
        let mut bytes = five_files();
        damage(&mut bytes);
        for source in [whole(&bytes), pieces(&bytes, &[1]), pieces(&bytes, &[513, 7])] {
            let (rows, outcome) = read(source, true);
            let found: Vec<_> = rows.iter().map(|row| (row.path.as_str(), row.salvaged, row.is_complete)).collect();
            assert_eq!(found, expected, "{name}");
            assert!(!outcome.summary.unwrap().is_complete, "{name}");
            for row in rows.iter().filter(|row| row.salvaged && row.is_complete) {
                assert_eq!(row.sha256, Some(sha256(row.path.repeat(200).as_bytes())), "{name}: {}", row.path);
            }
            if name != "truncated" {
                let has = |code: &'static code::Code| outcome.findings.iter().any(|found| found.code == code);
                assert!(has(&code::TAR_PARTIAL), "{name}: {:?}", outcome.findings);
                assert_eq!(
                    has(&code::TAR_RECOVERED),
                    name != "deleted",
                    "{name}: only bytes that are no member are skipped"
                );
            }
        }
        // Salvage is opt-in.
        assert!(read(whole(&bytes), false).0.iter().all(|row| !row.salvaged), "{name}");
    }
}

struct SegmentRecorder(Vec<Segment>);

impl Sink for SegmentRecorder {
    fn entry(&mut self, _entry: &Entry<'_>) -> MemberAction {
        MemberAction::Skip
    }

    fn segment(&mut self, segment: &Segment) {
        self.0.push(*segment);
    }
}

#[test]
fn segments_cover_every_byte_once() {
    let mut archives = 0;
    for folder in ["good", "odd", "bad"] {
        for entry in std::fs::read_dir(corpus().join(folder)).unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_none_or(|extension| extension != "tar") {
                continue;
            }
            archives += 1;
            let bytes = std::fs::read(&path).unwrap();
            let limits = Limits::default();
            for salvage in [false, true] {
                let mut recorder = SegmentRecorder(Vec::new());
                let mut source = whole(&bytes);
                walk_tar(
                    &mut *source,
                    WalkOptions { limits: &limits, depth: Depth::default(), salvage },
                    &mut recorder,
                )
                .unwrap();
                let mut next = 0;
                for segment in &recorder.0 {
                    assert_eq!(segment.offset, next, "{}: {segment:?}", path.display());
                    next += segment.bytes;
                }
                assert_eq!(next, bytes.len() as u64, "{}", path.display());
            }
        }
    }
    assert!(archives > 50, "only {archives} archives");
}

/// Returns `head`, then zeros.
struct ZeroPadded {
    head: Vec<u8>,
    zeros: u64,
}

impl Read for ZeroPadded {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        if !self.head.is_empty() {
            let bytes = self.head.len().min(buffer.len());
            buffer[..bytes].copy_from_slice(&self.head[..bytes]);
            self.head.drain(..bytes);
            return Ok(bytes);
        }
        let bytes = usize::try_from(self.zeros).unwrap_or(usize::MAX).min(buffer.len());
        buffer[..bytes].fill(0);
        self.zeros -= bytes as u64;
        Ok(bytes)
    }
}

fn zero_padded(head: Vec<u8>, zeros: u64) -> Box<dyn Source> {
    Box::new(BufferedSource::new(ReaderStream::new(ZeroPadded { head, zeros })))
}

#[test]
fn refuses_huge_sizes_before_reading_them() {
    // A hole of a terabyte: not hashed.
    let mut tar = Tarball::default();
    tar.0.extend_from_slice(&gnu_sparse("huge", &[(0, 2), (1 << 40, 0)], 1 << 40));
    let bytes = tar.content(b"{}").file("after", b"x").end();
    let (rows, outcome) = read(whole(&bytes), false);
    assert_eq!((rows[0].size, rows[0].sha256.as_deref(), rows[0].is_complete), (1 << 40, None, false));
    assert_eq!((rows[1].path.as_str(), rows[1].is_complete), ("after", true));
    let limit = outcome.findings.iter().find(|found| found.code == &code::LIMIT_REACHED).expect("a limit");
    assert!(limit.message.contains("--limit hole-bytes="), "{}", limit.message);
    // A pax header of a gigabyte: refused by its size field.
    let header = Header { name: b"pax", typeflag: b'x', size: octal(1 << 30), ..Header::default() }.block().to_vec();
    let (rows, outcome) = read(zero_padded(header, 1 << 26), false);
    assert!(rows.is_empty());
    let limit = outcome.findings.iter().find(|found| found.code == &code::LIMIT_REACHED).expect("a limit");
    assert!(limit.message.contains("--limit extension-bytes="), "{}", limit.message);
    // A member of eight exabytes, in base-256: truncated.
    let mut size = vec![0; 12];
    size[0] = 0x80;
    size[4..].copy_from_slice(&(i64::MAX as u64 - 1023).to_be_bytes());
    let header = Header { name: b"exabytes", size, magic: GNU, ..Header::default() }.block().to_vec();
    let (rows, outcome) = read(zero_padded(header, 4096), false);
    assert!(!rows[0].is_complete);
    assert!(outcome.findings.iter().any(|found| found.code == &code::TAR_TRUNCATED), "{:?}", outcome.findings);
}

#[test]
fn large_holes_need_no_digest() {
    let mut tar = Tarball::default();
    tar.0.extend_from_slice(&gnu_sparse("disk.img", &[(0, 2), (1 << 40, 0)], 1 << 40));
    let outcome = support::verify_source("sparse", whole(&tar.content(b"{}").end()), 1);
    let codes: Vec<_> = outcome.findings.iter().filter(|found| found.severity > code::Severity::Info).collect();
    assert!(codes.iter().all(|found| found.code == &code::RULES_NONE), "{codes:?}");
    assert!(outcome.findings.iter().any(|found| found.message.starts_with("no digest of this sparse file")));
    assert_eq!(outcome.content, None);
}

#[test]
fn reads_a_sparse_archive_inside_an_archive() {
    // The inner end-of-archive marker is a hole.
    let inner = Tarball::default().file("inside", b"x").end();
    let size = inner.len() as u64;
    let mut tar = Tarball::default();
    tar.0.extend_from_slice(&gnu_sparse("inner.tar", &[(0, size - 1024), (size, 0)], size));
    let outer = tar.content(&inner[..inner.len() - 1024]).end();
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("outer.tar");
    std::fs::write(&path, outer).unwrap();
    let path = path.to_str().unwrap();
    let (exit, shown, errors) = support::launch::run(&["list", "--format", "names", "--inside", "inner.tar", path]);
    assert_eq!((exit, shown.as_str(), errors.as_str()), (0, "inside\n", ""));
}
