//! A rule file and its test data for each key of the schema.

/// The places in which a condition can be broken.
#[derive(PartialEq, Eq)]
pub(super) enum Place {
    Archive,
    /// A new backup has the right age, and the encryption that its options select.
    StoredArchive,
    MemberOrSidecar,
}

/// A rule file with one condition. Its last table is the one with the `keys`.
pub(super) struct Condition {
    pub(super) keys: &'static [&'static str],
    pub(super) rule: &'static str,
    /// The commands that make a good backup, and those that then spoil it.
    pub(super) good: &'static str,
    pub(super) bad: &'static str,
    pub(super) code: &'static str,
    pub(super) place: Place,
    pub(super) options: &'static str,
}

/// A key that selects, describes or relaxes rules. Only with it does the output of `command` have the `expected` text.
pub(super) struct Description {
    pub(super) key: &'static str,
    pub(super) rule: &'static str,
    pub(super) expected: &'static str,
    pub(super) command: &'static str,
    pub(super) setup: &'static str,
}

const CONDITION: Condition =
    Condition { keys: &[], rule: "", good: "", bad: "", code: "", place: Place::Archive, options: "" };

const DESCRIPTION: Description = Description {
    key: "",
    rule: "",
    expected: "",
    command: "verify a.tar --rules rules/site.toml --format json",
    setup: "true",
};

// The digest is that of "abc", from FIPS 180-2.
pub(super) const CONDITIONS: &[Condition] = &[
    Condition {
        keys: &["archive.entries.min"],
        rule: "[archive.entries]\nmin = 2",
        good: "echo > d/a",
        bad: "rm d/a",
        code: "rule/entries",
        ..CONDITION
    },
    Condition {
        keys: &["archive.encryption"],
        rule: "archive.encryption = 'required'",
        good: "pack() { tar -C d -c data | gpg -c --batch --s2k-count 1024 --pinentry-mode loopback --passphrase-file passphrase; }",
        bad: "pack() { tar -C d -c data; }",
        code: "rule/not-encrypted",
        place: Place::StoredArchive,
        options: "--passphrase-file passphrase",
    },
    Condition {
        keys: &["object.path", "object.count"],
        rule: "[[object]]\npath = 'swarm/services/*'\ncount = { min = 3 }",
        good: "night=before; pack() { zstd -dc < corpus/../tests/data/incident/$night.tar.zst; }",
        bad: "night=after",
        code: "rule/missing",
        ..CONDITION
    },
    Condition {
        keys: &["archive.end-marker"],
        rule: "archive.end-marker = 'required'",
        good: "true",
        bad: "pack() { tar -b1 -C d -c data | head -c -1024; }",
        code: "rule/archive-form",
        ..CONDITION
    },
    Condition {
        keys: &["archive.trailing-data"],
        rule: "archive.trailing-data = 'forbidden'",
        good: "true",
        bad: "pack() { tar -C d -c data; seq 999; }",
        code: "rule/archive-form",
        ..CONDITION
    },
    Condition {
        keys: &["archive.unique"],
        rule: "archive.unique = true",
        good: "true",
        bad: "pack() { tar -C d -c --hard-dereference data data; }",
        code: "entry/duplicate",
        ..CONDITION
    },
    Condition {
        keys: &["archive.paths"],
        rule: "archive.paths = 'safe'",
        good: "true",
        bad: "pack() { tar -C d -cP data ../passphrase; }",
        code: "entry/unsafe-path",
        ..CONDITION
    },
    Condition {
        keys: &["archive.max-age"],
        rule: "archive.max-age = '3d'",
        good: "true",
        bad: "touch -d 2020-01-01 d/data",
        code: "rule/too-old",
        place: Place::StoredArchive,
        ..CONDITION
    },
    Condition {
        keys: &["archive.min-size-ratio"],
        rule: "archive.min-size-ratio = 0.9",
        good: "true",
        bad: "seq 6500 > d/data",
        code: "rule/shrunk",
        ..CONDITION
    },
    Condition {
        keys: &["entry.path", "entry.beside"],
        rule: "[[entry]]\npath = 'a'",
        good: "echo > d/a",
        bad: "rm d/a",
        code: "rule/missing",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.count"],
        rule: "[[entry]]\npath = 'a?'\ncount.min = 2",
        good: "echo | tee d/a1 > d/a2",
        bad: "rm d/a2",
        code: "rule/missing",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.kind"],
        rule: "[[entry]]\npath = 'a'\nkind = 'file'",
        good: "echo > d/a",
        bad: "ln -sf data d/a",
        code: "rule/kind",
        ..CONDITION
    },
    Condition {
        keys: &["entry.size"],
        rule: "[[entry]]\npath = 'a'\nsize.min = 9",
        good: "seq 9 > d/a",
        bad: "echo > d/a",
        code: "rule/size",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.mode.max"],
        rule: "[[entry]]\npath = 'a'\nmode.max = '0600'\nseverity = 'error'",
        good: "echo > d/a",
        bad: "chmod 644 d/a",
        code: "rule/mode",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.owner"],
        rule: "[[entry]]\npath = 'a'\nowner = 'ann'",
        good: "echo > d/a; pack() { tar -C d -c --owner ann:7 a data; }",
        bad: "pack() { tar -C d -c --owner bob:7 a data; }",
        code: "rule/owner",
        ..CONDITION
    },
    Condition {
        keys: &["entry.group"],
        rule: "[[entry]]\npath = 'a'\ngroup = 7",
        good: "echo > d/a; pack() { tar -C d -c --group staff:7 a data; }",
        bad: "pack() { tar -C d -c --group staff:8 a data; }",
        code: "rule/owner",
        ..CONDITION
    },
    Condition {
        keys: &["entry.sha256"],
        rule: "[[entry]]\npath = 'a'\nsha256 = 'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad'",
        good: "printf abc > d/a",
        bad: "printf abd > d/a",
        code: "rule/digest",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.in-each"],
        rule: "[[entry]]\npath = 'a'\nin-each = 'sites/*'",
        good: "mkdir -p d/sites/{x,y}; echo | tee d/sites/{x,y}/{a,b}",
        bad: "rm d/sites/y/a",
        code: "rule/missing",
        ..CONDITION
    },
    Condition {
        keys: &["entry.with-content"],
        rule: "[[entry]]\npath = 'a'\nwith-content = true",
        good: "echo > d/a",
        bad: ": > d/a",
        code: "rule/missing",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.probe"],
        rule: "[[entry]]\npath = 'a'\nprobe = { kind = 'json', equals = '/ok=true' }",
        good: r#"echo '{"ok": true}' > d/a"#,
        bad: "sed -i s/true/false/ d/a",
        code: "json/other-value",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.probe"],
        rule: "[[entry]]\npath = 'a'\nprobe = { kind = 'text', required = '^7$' }",
        good: "seq 9 > d/a",
        bad: "sed -i s/7/77/ d/a",
        code: "text/line-missing",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["entry.probe"],
        rule: "[[entry]]\npath = 'a'\nprobe = { kind = 'text', forbidden = '^10' }",
        good: "seq 9 > d/a",
        bad: "seq 10 | gzip > d/a",
        code: "text/line-forbidden",
        place: Place::MemberOrSidecar,
        ..CONDITION
    },
    Condition {
        keys: &["forbidden.path"],
        rule: "[[forbidden]]\npath = '*.lock'",
        good: "true",
        bad: "echo > d/a.lock",
        code: "rule/forbidden",
        ..CONDITION
    },
    Condition {
        keys: &["capture.path"],
        rule: "[[entry]]\npath = 'v*'\n[[capture]]\npath = '^v(?<version>.)'",
        good: "echo > d/v1",
        bad: "echo > d/v2",
        code: "rule/capture-conflict",
        ..CONDITION
    },
    Condition {
        keys: &["capture.fact", "capture.entry", "capture.as"],
        rule: "[[entry]]\nid = 'texts'\npath = 'a?'\nprobe = 'text'\n[[capture]]\nfact = 'lines'\nentry = 'texts'\nas = 'length'",
        good: "seq 2 | tee d/a1 > d/a2",
        bad: "seq 3 > d/a2",
        code: "rule/capture-conflict",
        ..CONDITION
    },
    Condition {
        keys: &["group.path", "group.number", "group.first"],
        rule: "[[group]]\npath = '^a(?<n>[0-9])$'\nnumber = 'n'\nfirst = 1",
        good: "echo | tee d/a{1,2,3}",
        bad: "rm d/a1",
        code: "rule/gap",
        ..CONDITION
    },
    Condition {
        keys: &["group.by", "group.required"],
        rule: "[[group]]\npath = '^(?<t>.)(?<n>[0-9])$'\nnumber = 'n'\nby = 't'\nrequired = 'b'",
        good: "echo | tee d/{a,b}0",
        bad: "rm d/b0",
        code: "rule/missing",
        ..CONDITION
    },
    Condition {
        keys: &["pair.key", "pair.certificate"],
        rule: "[[entry]]\nid = 'key'\npath = 'a.key'\nprobe = 'private-key'\n[[entry]]\nid = 'crt'\npath = 'a.crt'\nprobe = 'certificate'\n[[pair]]\nkey = 'key'\ncertificate = 'crt'",
        good: "pair d/a",
        bad: "pair b; mv b.key d/a.key",
        code: "certificate/key-mismatch",
        ..CONDITION
    },
    Condition {
        keys: &["pair.issuer"],
        rule: "[[entry]]\nid = 'ca'\npath = 'ca.crt'\nprobe = 'certificate'\n[[entry]]\nid = 'crt'\npath = 'a.crt'\nprobe = 'certificate'\n[[pair]]\nissuer = 'ca'\ncertificate = 'crt'",
        good: "pair d/a; cp d/a.crt d/ca.crt",
        bad: "pair d/ca",
        code: "certificate/not-issued",
        ..CONDITION
    },
    Condition {
        keys: &["issued.certificate", "issued.issuer", "issued.named"],
        rule: "[[entry]]\nid = 'ca'\npath = 'ca.crt'\nprobe = 'certificate'\n[[entry]]\nid = 'crt'\npath = 'a.crt'\nprobe = 'certificate'\n[[issued]]\nissuer = 'ca'\ncertificate = 'crt'\nnamed = 'ca'",
        good: "pair d/a; cp d/a.crt d/ca.crt",
        bad: "pair d/ca",
        code: "certificate/not-issued",
        ..CONDITION
    },
    Condition {
        keys: &["together.of", "together.needs"],
        rule: "[[entry]]\nid = 'a'\npath = '**/a'\nprobe = 'text'\n[[entry]]\nid = 'b'\npath = '**/b'\nprobe = 'text'\n[[together]]\nof = 'a'\nneeds = 'b'",
        good: "mkdir d/{x,y}; echo | tee d/{x,y}/{a,b}",
        bad: "rm d/y/b",
        code: "rule/missing",
        ..CONDITION
    },
    Condition {
        keys: &["reference.from", "reference.to"],
        rule: "[[entry]]\nid = 'a'\npath = 'a?'\nprobe = { kind = 'json', refers = '/0' }\n[[entry]]\nid = 'b'\npath = 'b?'\nprobe = { kind = 'json', defines = '/0' }\n[[reference]]\nfrom = 'a'\nto = 'b'",
        good: "for n in 1 2 3; do echo [$n] | tee d/{a,b}$n; done",
        bad: "rm d/b2",
        code: "reference/missing",
        ..CONDITION
    },
    Condition {
        keys: &["raft.wal", "raft.snapshot", "raft.key", "raft.leftover"],
        rule: "[[entry]]\nid = 'wal'\npath = '**/*.wal'\nprobe = 'raft-log'\n[[entry]]\nid = 'snap'\npath = '**/*.snap'\nprobe = 'raft-snapshot'\ncount.min = 0\n[[entry]]\nid = 'key'\npath = '**/swarm-node.key'\nprobe = 'swarm-key'\n[[entry]]\nid = 'tmp'\npath = '**/*.tmp'\nprobe = 'raft-log'\ncount.min = 0\n[[raft]]\nwal = 'wal'\nsnapshot = 'snap'\nkey = 'key'\nleftover = 'tmp'",
        good: "tar -xf corpus/cluster/swarm-*.tgz -C d",
        bad: "wal=$(find d -name *.wal | head -1); cp $wal ${wal%/*}/00000000000000ff-00000000000000ff.wal",
        code: "raft/",
        options: "--rules none",
        ..CONDITION
    },
    Condition {
        keys: &["checksums.list", "checksums.algorithms"],
        rule: "[[entry]]\nid = 'list'\npath = 'sums'\nprobe = 'checksums'\n[[checksums]]\nlist = 'list'\nalgorithms = 'md5'",
        good: "(cd d; md5sum data > sums)",
        bad: "echo >> d/data",
        code: "checksum/mismatch",
        ..CONDITION
    },
    Condition {
        keys: &["checksums.with"],
        rule: "[[entry]]\nid = 'list'\npath = 'sums'\nprobe = 'checksums'\n[[entry]]\nid = 'inner'\npath = 'x.tar'\nprobe = { kind = 'archive', into = 'x' }\n[[checksums]]\nlist = 'list'\nwith = 'inner'",
        good: "mkdir x; seq 9 > x/a; sha256sum x/a > d/sums; tar -C x -cf d/x.tar a",
        bad: "seq 8 > x/a; tar -C x -cf d/x.tar a",
        code: "checksum/mismatch",
        ..CONDITION
    },
];

pub(super) const DESCRIPTIONS: &[Description] = &[
    Description {
        key: "schema",
        rule: "schema = 2 #\n[[entry]]\npath = 'data'",
        expected: "schema 2 is not supported",
        ..DESCRIPTION
    },
    Description { key: "id", rule: "id = 'ours' #\n[[entry]]\npath = 'data'", expected: r#""ours""#, ..DESCRIPTION },
    Description {
        key: "title",
        rule: "title = 'Our title' #\n[[entry]]\npath = 'data'",
        expected: "Our title",
        ..DESCRIPTION
    },
    Description {
        key: "product",
        rule: "product = 'ours' #\n[[entry]]\npath = 'data'",
        expected: r#""ours""#,
        ..DESCRIPTION
    },
    Description {
        key: "versions",
        rule: "versions = 'Our versions' #\n[[entry]]\npath = 'data'",
        expected: "Our versions",
        command: "rules show rules/site.toml",
        ..DESCRIPTION
    },
    Description {
        key: "sources",
        rule: "sources = 'Our source' #\n[[entry]]\npath = 'data'",
        expected: "Our source",
        command: "rules show rules/site.toml",
        ..DESCRIPTION
    },
    Description {
        key: "extends",
        rule: "extends = 'swarm' #\n[[entry]]\npath = 'data'",
        expected: "swarm-node.key",
        ..DESCRIPTION
    },
    Description {
        key: "without",
        rule: "extends = 'swarm'\nwithout = 'no-such-rule' #",
        expected: "has no rule",
        ..DESCRIPTION
    },
    Description {
        key: "declines",
        rule: "declines = 'Our reason' #\n[[entry]]\npath = 'data'",
        expected: "Our reason",
        ..DESCRIPTION
    },
    Description {
        key: "severity",
        rule: "severity.'rule/missing' = 'warning' #\n[[entry]]\npath = 'a'\n[[entry]]\npath = 'data'",
        expected: "PASS",
        command: "verify a.tar --rules rules/site.toml",
        ..DESCRIPTION
    },
    Description {
        key: "root.at",
        rule: "root.at = 'anywhere' #\ndetect.any = 'a'\n[[entry]]\npath = 'a'",
        expected: "PASS",
        command: "verify a.tar --rules rules/site.toml",
        setup: "mkdir d/x; echo > d/x/a",
    },
    Description {
        key: "root.name",
        rule: "root.at = 'anywhere'\nroot.name = 'x' #\ndetect.any = 'b'\n[[entry]]\npath = 'a'",
        expected: "PASS",
        command: "verify a.tar --rules rules/site.toml",
        setup: "mkdir d/{x,y}; echo | tee d/x/{a,b} d/y/b",
    },
    Description {
        key: "detect.all",
        rule: "detect.all = 'data' #\n[[entry]]\npath = 'data'",
        expected: "PASS",
        command: "verify a.tar --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "detect.any",
        rule: "detect.any = ['data', 'a'] #\n[[entry]]\npath = 'data'",
        expected: "PASS",
        command: "verify a.tar --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "detect.none",
        rule: "detect.any = 'data'\ndetect.none = 'a' #\n[[entry]]\npath = 'data'",
        expected: "rules/none-fit",
        command: "verify a.tar --rules-path rules",
        setup: "echo > d/a",
    },
    Description {
        key: "detect.when",
        rule: "detect.any = 'data'\ndetect.when.name = '=b' #\n[[entry]]\npath = 'data'\n[[capture]]\nfile-name = '^(?<name>a)'",
        expected: "rules/none-fit",
        command: "verify a.tar --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "detect.priority",
        rule: "product = 'ucp'\ndetect.any = 'ucp-*.json'\ndetect.priority = 9 #\n[[entry]]\npath = 'ucp-*.json'",
        expected: "replace the built-in rules",
        command: "verify corpus/cluster/ucp-*.tgz --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "detect.common.path",
        rule: "detect.any = 'data'\ndetect.common = [{ path = 'data' }] #\n[[entry]]\npath = 'data'",
        expected: "rules/none-fit",
        command: "verify a.tar --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "detect.common.alone",
        rule: "detect.any = 'data'\n[[detect.common]]\npath = 'data'\nalone = true #\n[[entry]]\npath = 'data'",
        expected: "PASS",
        command: "verify a.tar --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "detect.common.confirmed-by",
        rule: "detect.any = 'data'\n[[detect.common]]\npath = 'data'\nconfirmed-by = 'a' #\n[[entry]]\npath = 'data'\nid = 'a'",
        expected: "PASS",
        command: "verify a.tar --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "folder.all",
        rule: "detect.any = 'data'\nfolder = [{ all = 'data' }] #\n[[entry]]\npath = 'data'",
        expected: "PASS",
        command: "verify d --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "folder.any",
        rule: "detect.any = 'data'\nfolder = [{ any = 'data' }] #\n[[entry]]\npath = 'data'",
        expected: "PASS",
        command: "verify d --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "folder.none",
        rule: "detect.any = 'data'\n[[folder]]\nany = 'data'\nnone = 'a' #\n[[entry]]\npath = 'data'",
        expected: "INCONCLUSIVE",
        command: "verify d --rules-path rules",
        setup: "echo > d/a",
    },
    Description {
        key: "folder.path",
        rule: "detect.any = 'x/data'\n[[folder]]\nany = 'data'\npath = 'x' #\n[[entry]]\npath = 'x/data'",
        expected: "PASS",
        command: "verify d --rules-path rules",
        ..DESCRIPTION
    },
    Description {
        key: "folder.archive",
        rule: "detect.any = 'data'\n[[folder]]\nany = 'data'\narchive = '*.tar' #\n[[entry]]\npath = 'data'",
        expected: "PASS 1 archive",
        command: "verify d --rules-path rules",
        setup: "tar -C d -cf d/x.tar data",
    },
    Description {
        key: "archive.entries.unless",
        rule: "[archive.entries]\nmin = 9\nunless.name = '=a' #\n[[capture]]\nfile-name = '^(?<name>a)'",
        expected: "PASS",
        command: "verify a.tar --rules rules/site.toml",
        ..DESCRIPTION
    },
    Description {
        key: "entry.title",
        rule: "[[entry]]\npath = 'a'\ntitle = 'our file' #",
        expected: "our file (a) is missing",
        ..DESCRIPTION
    },
    Description {
        key: "entry.alone",
        rule: "id = 'k3s'\n[[entry]]\npath = 'a.tar.gz'\nalone = true #\nprobe = 'text'",
        expected: "content/no-backup",
        setup: "echo 'tar: data: Cannot open: Permission denied' > d/a.tar.gz",
        ..DESCRIPTION
    },
    Description {
        key: "capture.file-name",
        rule: "[[entry]]\npath = 'data'\n[[capture]]\nfile-name = '^a.(?<suffix>.*)' #",
        expected: r#""suffix""#,
        ..DESCRIPTION
    },
    Description {
        key: "reference.unconfirmed",
        rule: "[[entry]]\nid = 'a'\npath = 'a?'\nprobe = { kind = 'json', refers = '/0' }\n[[entry]]\nid = 'b'\npath = 'b?'\nprobe = { kind = 'json', defines = '/0' }\n[[reference]]\nfrom = 'a'\nto = 'b'\nunconfirmed = 'warning' #",
        expected: "PASS",
        command: "verify a.tar --rules rules/site.toml",
        setup: "echo [1] > d/a1; echo [2] > d/b1",
    },
    Description {
        key: "reference.other-format",
        rule: "[[entry]]\nid = 'a'\npath = 'a?'\nprobe = { kind = 'json', refers = '/0' }\n[[entry]]\nid = 'b'\npath = 'b?'\nprobe = { kind = 'json', defines = '/0' }\n[[reference]]\nfrom = 'a'\nto = 'b'\nother-format = 'warning' #",
        expected: "PASS",
        command: "verify a.tar --rules rules/site.toml",
        setup: "echo [1] > d/a1; echo [] > d/b1",
    },
    Description {
        key: "reference.used-by",
        rule: "[[entry]]\nid = 'a'\npath = 'a?'\nprobe = { kind = 'json', defines = '/1', refers = '/0' }\n[[entry]]\nid = 'b'\npath = 'b?'\nprobe = { kind = 'json', defines = '/0' }\n[[entry]]\nid = 'c'\npath = 'c?'\nprobe = { kind = 'json', refers = '/0' }\n[[reference]]\nfrom = 'a'\nto = 'b'\nused-by = 'c' #",
        expected: "PASS",
        command: "verify a.tar --rules rules/site.toml",
        setup: "echo [1,8] > d/a1; echo [2,9] > d/a2; echo [1] > d/b1; echo [8] > d/c1",
    },
    Description {
        key: "raft.database",
        rule: "[[entry]]\nid = 'wal'\npath = '*.wal'\nprobe = 'raft-log'\n[[entry]]\nid = 'db'\npath = 'db'\nprobe = 'text'\n[[raft]]\nwal = 'wal'\ndatabase = 'db' #",
        expected: r#"needs `probe = "etcd-snapshot"`"#,
        ..DESCRIPTION
    },
    Description {
        key: "coverage.data",
        rule: "coverage = [{ data = 'Our data', status = 'included' }] #\n[[entry]]\npath = 'data'",
        expected: "Our data",
        ..DESCRIPTION
    },
    Description {
        key: "coverage.status",
        rule: "coverage = [{ data = 'a', status = 'absent-by-design' }] #\n[[entry]]\npath = 'data'",
        expected: "absent-by-design",
        ..DESCRIPTION
    },
    Description {
        key: "coverage.covered-by",
        rule: "[[entry]]\npath = 'data'\n[[coverage]]\ndata = 'a'\nstatus = 'absent-by-design'\ncovered-by = 'Our other job' #",
        expected: "Our other job",
        ..DESCRIPTION
    },
    Description {
        key: "coverage.note",
        rule: "[[entry]]\npath = 'data'\n[[coverage]]\ndata = 'a'\nstatus = 'included'\nnote = 'Our note' #",
        expected: "Our note",
        ..DESCRIPTION
    },
    Description {
        key: "coverage.when",
        rule: "[[entry]]\npath = 'data'\n[[capture]]\nfile-name = '^(?<name>a)'\n[[coverage]]\ndata = 'a'\nstatus = 'included'\nwhen.name = '=b' #",
        expected: r#""coverage": []"#,
        ..DESCRIPTION
    },
];
