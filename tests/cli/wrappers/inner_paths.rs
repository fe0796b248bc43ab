//! Lists, finds and requires the files of inner archives.

use support::programs;
use support::shell::Shell;

use super::LOCKS;

const NESTED: &str = "mkdir etc; echo 'pool: local' > etc/storage.cfg; : > etc/empty; seq 9 > notes
    tar -cf etc.tar etc; tar -czf host.tgz etc.tar; tar -cf all.tar host.tgz notes";

#[test]
fn a_nested_listing_has_what_the_native_programs_unpack() {
    if !programs(&["gpg", "openssl", "zip", "unzip", "cpio", "xz"]) {
        return;
    }
    let shell = Shell::new(&format!(
        r#"{LOCKS} mkdir -p tree/sub pack shelf; seq 200000 > tree/large; : > tree/empty; seq 9 | gzip > tree/sub/a.gz
        zip -qr pack/a.zip tree; find tree | cpio --quiet -o -H newc > pack/b.cpio; tar -cJ tree | lock > pack/c.enc
        tar -c pack | seal > d.gpg; tar -czf shelf/one.tgz d.gpg tree; tar -c -C pack . | seal > shelf/two.gpg
        unpack() {{
            local to=$(mktemp -d -p $HOME) file
            case $1 in
                *.zip) unzip -q $1 -d $to;;
                *.cpio) cpio --quiet -id -D $to < $1;;
                *.enc) openssl enc -d -aes-256-cbc -pass file:key < $1 2> /dev/null | tar -xJ -C $to;;
                *.gpg) gpg -q --batch --no-autostart --passphrase-file key -d $1 | tar -x -C $to;;
                *.tgz) tar -xf $1 -C $to;;
            esac
            for file in $(find $to -type f -printf '%P\n'); do
                echo "$2$file $(sha256sum < $to/$file | cut -c-64) $(md5sum < $to/$file | cut -c-32)"
                unpack $to/$file "$2$file!"
            done
        }}
        (unpack shelf/one.tgz; unpack shelf/two.gpg) | LC_ALL=C sort > native"#
    ));
    let members = shell.lines("veritar list shelf --nested --format jsonl --hash sha256,md5 --passphrase-file key");
    let files = members.iter().filter(|member| member["kind"] == "file");
    let line = |file: &serde_json::Value| {
        [&file["path"], &file["digests"]["sha256"], &file["digests"]["md5"]]
            .map(|text| text.as_str().unwrap())
            .join(" ")
    };
    let mut listed: Vec<String> = files.map(|file| line(file).replace("./", "")).collect();
    listed.sort();
    assert_eq!(listed.len(), 28);
    assert_eq!(listed, Vec::from_iter(shell.ok("cat native").lines()));
    shell.fails("veritar list shelf/one.tgz --nested", 3, &["not listed", "d.gpg"]);
}

#[test]
fn an_unreadable_inner_archive_is_named() {
    let shell = Shell::new(NESTED);
    for damage in ["tr a-z '\\200-\\231' < etc.tar", "tr a-z '\\200-\\231' < etc.tar | gzip", "head -c 60 host.tgz"] {
        shell.ok(&format!("{damage} > data.tgz; tar -cf outer.tar data.tgz notes"));
        shell.fails("veritar find storage.cfg outer.tar --nested", 3, &["data.tgz"]);
        shell.fails("veritar list outer.tar --nested", 3, &["data.tgz"]);
    }
}

#[test]
fn printed_paths_work_in_other_commands() {
    let shell = Shell::new(
        r"mkdir d; for n in '[id].js' '{a,b}' 'wow!.txt' 'a\b' $'caf\xe9'; do seq 9 > d/$n; done
        tar --no-unquote -cf in.tar d/*; tar --no-unquote -cf a.tar d/* in.tar",
    );
    let names = shell.ok("veritar list a.tar --nested --format names");
    assert_eq!(names.lines().count(), 11);
    for name in names.lines() {
        shell.ok(&format!("veritar verify a.tar --require '{name}'; veritar cat a.tar '{name}'"));
        assert_eq!(shell.ok(&format!("veritar list a.tar --format names --only '{name}'")).trim_end(), name);
        assert_eq!(shell.lines(&format!("veritar find '{name}' a.tar --format jsonl")).len(), 1, "{name}");
    }
}

#[test]
fn a_required_file_counts_only_in_the_archive_that_is_named() {
    let shell = Shell::new(NESTED);
    let advice = "'host.tgz!etc.tar!etc/storage.cfg'";
    for (pattern, exit, words) in [
        ("storage.cfg", 1, advice),
        ("host.tgz!storage.cfg", 1, advice),
        ("etc.tar!storage.cfg", 1, advice),
        ("host.tgz!etc.tar!etc/storage.cfg", 0, ""),
        ("*!*.tar!etc", 0, ""),
        ("*!*!empty", 1, "With `--nested`"),
        ("other.tgz!*!etc", 1, "With `--nested`"),
    ] {
        shell.write("t.toml", format!("[series.all]\nfiles = 'all.tar'\nrequire = '{pattern}'").as_bytes());
        shell.fails(&format!("veritar verify all.tar --require '{pattern}' >&2"), exit, &[words]);
        shell.fails("veritar audit all.tar --config t.toml >&2", exit, &[words]);
    }
    shell.fails(
        "tar -czf host.tgz notes; tar -rf all.tar host.tgz; veritar verify all.tar --require '*!*!etc'",
        1,
        &[],
    );
}

#[test]
fn digests_can_be_repeated_or_come_from_a_file() {
    let shell = Shell::new(NESTED);
    for digests in [
        "--digest $(md5sum notes | cut -c-32) --digest $(sha256sum etc/storage.cfg | cut -c-9)",
        "--digest <(seq -f %064g 5000; sha256sum notes; echo '# keys'; sha1sum --tag etc/storage.cfg)",
    ] {
        let found = shell.lines(&format!("veritar find all.tar --nested --format jsonl {digests}"));
        assert_eq!(Vec::from_iter(found.iter().map(|hit| &hit["path"])), ["host.tgz!etc.tar!etc/storage.cfg", "notes"]);
    }
    shell.fails("veritar find all.tar --digest <(md5sum notes; echo oops)", 0, &["line 2"]);
    shell.fails("veritar find all.tar --digest etc/empty", 2, &["no digests"]);
}
