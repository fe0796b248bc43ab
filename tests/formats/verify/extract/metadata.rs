//! A tree with every kind of metadata is packed by other programs, and must come back unchanged.

use std::os::unix::fs::MetadataExt as _;

use rustix::fs::XattrFlags;
use support::{by_tier, has_root, program};
use veritar_testkit::extraction::pack;

use super::site::{AS_NOBODY, NONE, Site};
use super::tree::{Property, Tree};

const ACCESS_ACL: &str = "system.posix_acl_access";
const DEFAULT_ACL: &str = "system.posix_acl_default";

/// `cap_net_raw=ep` in version 2 of the format in `linux/capability.h`.
const CAPABILITY: [u8; 20] = [1, 0, 0, 2, 0, 0x20, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

const SOURCE: &str = r#"
    mkdir -p source/{shared,sticky,empty,read-only/inner,many/{1,2,3}} && cd source
    echo text > file; : > empty-file; seq 200000 > large; echo secret > shared/listed; echo plain > shared/plain
    echo inner > read-only/inner/file; echo program | tee setuid setgid > capable
    for directory in many/*; do seq 40 | split -l 1 - $directory/; done
    long=$(printf '%0200d' 1); mkdir $long; echo long > $long/$long; ln -s $long/$long long-link
    echo latin > $'gr\374n'; echo spaces > $'two words\tand a tab'
    truncate -s 3M sparse; printf %4096d 1 | dd of=sparse bs=4096 seek=300 conv=notrunc status=none
    ln file shared/second-name; ln file third-name; ln empty-file empty-too
    ln -s file link; ln -s nowhere dangling; ln -s shared link-to-directory
    mkfifo fifo; mknod character c 1 3; mknod block b 240 70000
    chown -h 1234:5678 file link shared setuid setgid capable fifo character
    chmod 4755 setuid; chmod 2711 setgid; chmod 2775 shared; chmod 1777 sticky; chmod 0 empty-file
    chmod 555 read-only/inner read-only; chmod 750 ."#;

/// An access control list in the format of `linux/posix_acl_xattr.h`. The user 4321 and the group 8765 may read and
/// write, and the owning group may do nothing.
fn acl(owner_permissions: u16) -> Vec<u8> {
    const NO_ID: u32 = u32::MAX;
    let entries =
        [(1, owner_permissions, NO_ID), (2, 6, 4321), (4, 0, NO_ID), (8, 6, 8765), (0x10, 6, NO_ID), (0x20, 0, NO_ID)];
    let mut bytes = vec![2, 0, 0, 0];
    for (tag, permissions, id) in entries {
        bytes.extend([&u16::to_le_bytes(tag)[..], &permissions.to_le_bytes(), &id.to_le_bytes()].concat());
    }
    bytes
}

fn set_attribute(site: &Site, path: &str, name: &str, value: &[u8]) {
    rustix::fs::lsetxattr(site.path(path), name, value, XattrFlags::empty()).unwrap();
}

/// A site with the directory `source`.
fn site_with_source() -> Site {
    let site = Site::on_disk();
    site.shell(SOURCE);
    for (path, name, value) in [
        ("file", "user.comment", &b"text"[..]),
        ("file", "user.binary", b"\0\n=\xff"),
        ("large", "user.empty", b""),
        ("read-only", "user.of-a-directory", b"1"),
        ("link", "trusted.of-a-link", b"2"),
        ("capable", "security.capability", &CAPABILITY),
        ("shared/listed", ACCESS_ACL, &acl(6)),
        ("shared", ACCESS_ACL, &acl(7)),
        ("shared", DEFAULT_ACL, &acl(7)),
    ] {
        set_attribute(&site, &format!("source/{path}"), name, value);
    }
    site.shell("find source -exec touch -h -d '2020-02-03 04:05:06.123456789' {} +; touch -d 2040-01-01 source/large");
    site
}

#[test]
fn all_metadata_is_restored_from_each_format() {
    use Property::{Attributes, Extents, Nanoseconds};
    if !has_root() || !["tar", "bsdtar", "cpio"].iter().all(|name| program(name)) {
        return;
    }
    // Each command comes with the properties that its format cannot store.
    let formats: [(&str, &[Property]); 8] = [
        ("tar --format=posix --sparse --xattrs --xattrs-include='*' --acls -c .", &[]),
        ("bsdtar --format=pax --options xattrheader=LIBARCHIVE -cf - .", &[]),
        ("find . -print0 | cpio --null -o -H newc", &[Attributes, Nanoseconds, Extents]),
        ("tar --format=gnu --sparse -c .", &[Attributes, Nanoseconds]),
        ("bsdtar --format=pax -cf - .", &[]),
        ("tar --format=posix --sparse --xattrs --xattrs-include='*' -c .", &[]),
        ("tar --format=posix --sparse --xattrs --xattrs-exclude='system.*' --acls -c .", &[]),
        ("find . -depth -print0 | cpio --null -o -H crc", &[Attributes, Nanoseconds, Extents]),
    ];
    let site = site_with_source();
    let source = Tree::of(&site.path("source"));
    assert_eq!(source.get("sparse", Extents), Some("[(1228800, 1232896)]"));

    for (index, (command, lacking)) in formats.into_iter().enumerate().take(by_tier(3, 8)) {
        site.shell(&format!("cd source; export LC_ALL=C.UTF-8; {command} > ../archive"));
        let stored = |tree: Tree| tree.without(|_, property| lacking.contains(&property));
        let targets = [(1, "new"), (4, "existing"), (4, "new"), (1, "existing")];
        for (threads, target) in targets.into_iter().cycle().skip(index).take(by_tier(1, 4)) {
            site.shell("rm -rf new existing; mkdir existing");
            let run = site.extract(&format!("archive --to {target} --keep-privileges --threads {threads}"));
            let case = format!("{command}, {threads} threads, {target}");
            let is_about_extraction = |code: &&str| code.starts_with("extract/");
            assert!(run.code == Some(0) && !run.problems().iter().any(is_about_extraction), "{case}: {}", run.text);
            stored(Tree::of(&site.path(target))).assert_equals(&stored(source.clone()), &case);
        }
    }
}

#[test]
fn privileges_are_left_out_unless_they_are_requested() {
    if !has_root() || !program("tar") {
        return;
    }
    let site = Site::new();
    site.shell("mkdir -m 2775 source; cd source; touch setuid capable; chmod 6755 setuid; mknod device c 1 3");
    set_attribute(&site, "source/capable", "security.capability", &CAPABILITY);
    site.shell("tar --xattrs --xattrs-include='*' -cf archive source");

    let run = site.extract("archive --to target");

    assert!(run.assert(0, &["extract/privileges-skipped"; 3]).text.contains("--keep-privileges"));
    assert_eq!(site.files("target"), ["source/capable", "source/setuid"]);
    let tree = Tree::of(&site.path("target/source"));
    assert_eq!([".", "setuid"].map(|path| tree.get(path, Property::Mode)), [Some("42775"), Some("100755")]);
    assert_eq!(tree.get("capable", Property::Attributes), Some(""));
}

#[test]
fn another_user_restores_read_only_directories() {
    if !has_root() || !program("tar") || !program("setpriv") {
        return;
    }
    let site = Site::on_disk();
    site.shell(
        "mkdir -p source/{read-only,closed/inner} home; cd source
         echo 1 > read-only/file; echo 2 > closed/inner/file; ln closed/inner/file second-name
         ln -s file read-only/link",
    );
    set_attribute(&site, "source/read-only/file", "user.comment", b"text");
    set_attribute(&site, "source/read-only", ACCESS_ACL, &acl(5));
    site.shell(
        "chmod 444 source/read-only/file; chmod 0 source/closed/inner{/file,} source/closed; chmod 555 source
         tar --format=posix --xattrs --xattrs-include='*' -cf archive -C source .
         head -c 9000 archive > truncated; chmod 755 .; mkdir home/existing; chown -R 65534:65534 home",
    );
    let extract = |arguments: &str| site.run(&format!("{AS_NOBODY} \"$veritar\" extract --format json {arguments}"));
    let without_owners = |path: &str| Tree::of(&site.path(path)).without(|_, property| property == Property::Owner);

    for target in ["home/new", "home/existing"] {
        assert_eq!(extract(&format!("truncated --to {target}")).code, Some(1));
        extract(&format!("archive --to {target}")).assert(0, &NONE);
        without_owners(target).assert_equals(&without_owners("source"), target);
        assert_eq!(site.path(target).join("second-name").metadata().unwrap().uid(), 65534);
    }
    assert_eq!(site.names("home"), ["existing", "new"]);
}

/// An archive with the file `listed`, whose mode has the mask of [`acl`] in place of the permissions of its group.
fn archive_with_records(records: &[(&str, &[u8])]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    builder.append_pax_extensions(records.iter().copied()).unwrap();
    let mut header = tar::Header::new_ustar();
    header.set_mode(0o660);
    header.set_size(1);
    header.set_uid(rustix::process::geteuid().as_raw().into());
    header.set_gid(rustix::process::getegid().as_raw().into());
    builder.append_data(&mut header, "listed", &b"x"[..]).unwrap();
    builder.into_inner().unwrap()
}

const BINARY_ACL: &str = "SCHILY.xattr.system.posix_acl_access";
const ACL_WITH_UNKNOWN_USER: (&str, &[u8]) =
    ("SCHILY.acl.access", b"user::rw-\nuser:no-such-user:rw-\ngroup::---\ngroup:8765:rw-\nmask::rw-\nother::---\n");

#[test]
fn an_unknown_user_in_a_list_matters_only_without_the_binary_form() {
    let site = Site::on_disk();
    site.write("both", archive_with_records(&[ACL_WITH_UNKNOWN_USER, (BINARY_ACL, &acl(6))]));
    site.write("text", archive_with_records(&[ACL_WITH_UNKNOWN_USER]));

    site.extract("both --to restored").assert(0, &NONE);
    let expected = format!("{ACCESS_ACL}={}", acl(6).escape_ascii());
    assert_eq!(Tree::of(&site.path("restored")).get("listed", Property::Attributes), Some(&*expected));

    site.extract("text --to without").assert(0, &["extract/metadata"]);
    assert_eq!(site.path("without/listed").metadata().unwrap().mode() & 0o777, 0o600);
}

#[test]
fn an_empty_attribute_causes_no_warning() {
    let site = Site::new();
    // `tar --acls` writes this record for a directory that has an access list but no default list.
    site.write("archive", archive_with_records(&[("SCHILY.acl.default", b"")]));
    site.extract("archive --to target").assert(0, &NONE);
}

#[test]
fn the_group_gains_no_access_if_a_list_cannot_be_set() {
    if !program("strace") {
        return;
    }
    let site = Site::new();
    site.write("archive", archive_with_records(&[(BINARY_ACL, &acl(6))]));

    let without_lists = "strace -f -o trace -e trace=fsetxattr -e inject=fsetxattr:error=EOPNOTSUPP";
    let run = site.run(&format!("{without_lists} \"$veritar\" extract archive --to target --format json"));

    run.assert(0, &["extract/metadata"]);
    assert_eq!(site.path("target/listed").metadata().unwrap().mode() & 0o777, 0o600);
}

#[test]
fn a_hard_link_to_a_skipped_device_is_skipped_too() {
    use veritar_testkit::tarball::{Header, Tarball};
    let site = Site::new();
    let device = Tarball::default().header(&Header { name: b"device", typeflag: b'4', ..Header::default() });
    site.write("archive", [device.0, pack(&[('h', "second-name", "device"), ('l', "link", "file")])].concat());

    for (index, paths) in ["", "second-name link"].into_iter().enumerate() {
        let run = site.extract(&format!("archive {paths} --to {index}"));
        run.assert(0, &["extract/privileges-skipped"]);
        assert_eq!(site.names(&index.to_string()), ["link"]);
        assert_eq!(run.report["extracted"]["links"], 1);
    }
}
