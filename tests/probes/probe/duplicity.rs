//! The probe `duplicity`, with generated chains and with those of the real program.

use support::members::{each, put, verify};
use support::programs;
use support::shell::Shell;
use veritar_testkit::products::duplicity::{FIRST_INCREMENT, FULL, chain, set, volume};
use veritar_testkit::products::pack;
use veritar_testkit::tarball::Tarball;
use veritar_verify::Verdict;

#[test]
fn every_manifest_and_volume_of_a_chain_is_needed() {
    for (index, member) in chain().iter().enumerate() {
        let is_earlier_signature_file = member.name.contains("signatures") && !member.name.contains("20261203");
        let expected = if is_earlier_signature_file { Verdict::Pass } else { Verdict::Fail };
        let mut members = chain();
        members.remove(index);
        assert_eq!(verify(&members).verdict, expected, "without {}", member.name);
    }
}

#[test]
fn an_intact_volume_of_another_run_fails() {
    let mut members = chain();
    put(&mut members, "vol2.difftar.gz", &volume("snapshot/other.txt", b"other\n"));
    assert_eq!(verify(&members).verdict, Verdict::Fail);
}

#[test]
fn each_kind_of_file_may_have_its_own_prefix() {
    let mut members = chain();
    for member in &mut members {
        let kind = ["manifest", "difftar", "sigtar"].into_iter().find(|kind| member.name.contains(kind)).unwrap();
        member.name = member.name.replace("/duplicity-", &format!("/{}_duplicity-", &kind[..1]));
    }
    assert_eq!(verify(&members).verdict, Verdict::Pass);
}

#[test]
fn the_later_entry_of_a_resumed_volume_is_used() {
    let mut members = chain();
    each(&mut members, &format!("{FULL}.manifest"), |manifest| {
        let text = String::from_utf8(manifest.content.take().unwrap()).unwrap();
        let interrupted = format!("Volume 2:\n    Hash SHA1 {}\nVolume 2:", "0".repeat(40));
        manifest.content = Some(text.replace("Volume 2:", &interrupted).into_bytes());
    });
    assert_eq!(verify(&members).verdict, Verdict::Pass);
}

#[test]
fn a_manifest_fails_if_any_part_of_its_list_of_volumes_is_lost() {
    let name = format!("{FULL}.manifest");
    let manifest = chain().into_iter().find(|member| member.name.ends_with(&name)).unwrap().content.unwrap();
    let list_end = manifest.len() - "\nFilelist 0\n".len();
    for length in (0..list_end).step_by(7) {
        let mut members = chain();
        put(&mut members, &name, &manifest[..length]);
        assert_eq!(verify(&members).verdict, Verdict::Fail, "{length} bytes");
    }
}

#[test]
fn the_newest_chain_needs_files() {
    let (empty, filled) = ([volume("snapshot/lock", b"")], [volume("snapshot/orders.csv", b"1,salt\n")]);
    let older = "full.20261101T020000Z";
    for (sets, expected) in [
        ([set(FULL, &empty), set(FIRST_INCREMENT, &empty)], Verdict::Fail),
        ([set(FULL, &empty), set(FIRST_INCREMENT, &filled)], Verdict::Pass),
        ([set(FULL, &filled), set(FIRST_INCREMENT, &empty)], Verdict::Pass),
        ([set(older, &filled), set(FULL, &empty)], Verdict::Fail),
        ([set(older, &empty), set(FULL, &filled)], Verdict::Pass),
    ] {
        let outcome = verify(&sets.concat());
        assert_eq!(outcome.verdict, expected, "{:#?}", outcome.findings);
    }
}

/// An encrypted volume ends with at least one zero block, and is then filled up with copies of other bytes.
#[test]
fn only_volumes_inside_a_layer_may_end_irregularly() {
    let tar = Tarball::default().file("snapshot/orders.csv", b"1,salt\n").end();
    let shell = Shell::new("true");
    for (zero_blocks, filler) in [(0, 0), (1, 700), (2, 700)] {
        let content = [&tar[..tar.len() - 1024], &vec![0; zero_blocks * 512], &vec![0xc3; filler]].concat();
        let name = format!("duplicity-{FULL}.vol1.difftar");
        shell.write(&name, &content);
        shell.ok(&format!("gzip -kf {name}; cp {name}.gz other.tar.gz"));
        let exit_code = |name: &str| shell.run(&format!("veritar verify --allow-unknown --fail-on warning {name}")).0;
        assert_eq!([&format!("{name}.gz"), &name, "other.tar.gz"].map(exit_code), [0, 1, 1], "{zero_blocks} blocks");
    }
}

#[test]
fn a_directory_with_only_manifests_fails() {
    let shell = Shell::new("true");
    shell.write("chain.tar", &pack(&chain()));
    shell.ok("tar -xf chain.tar; veritar verify target; rm target/*.difftar.gz");
    assert_eq!(shell.run("veritar verify --allow-unknown target").0, 1);
}

/// The oracle is a restore of the newest state by duplicity itself.
#[test]
#[ignore = "nightly: runs duplicity about forty times"]
fn chains_pass_if_duplicity_restores_them() {
    if !programs(&["duplicity", "sqlite3"]) {
        return;
    }
    for (options, secret) in [
        ("", "--passphrase-file pw"),
        ("--no-encryption --file-prefix web_", ""),
        ("--no-encryption --no-compression", ""),
    ] {
        let duplicity = format!("PASSPHRASE=tea duplicity -v0 --no-print-statistics --volsize 1 {options}");
        let shell = Shell::new(&format!(
            "echo tea > pw; chmod 600 pw; mkdir source
            sqlite3 source/app.db 'create table a (b); insert into a values (randomblob(2500000))'
            tar -czf source/site.tar.gz pw
            {duplicity} --fail-on-volume 2 source file://good || true
            {duplicity} source file://good; sleep 1
            {duplicity} source file://good; sleep 1
            rm source/site.tar.gz; echo 2 > source/new; {duplicity} source file://good"
        ));
        shell.ok(&format!("veritar verify --fail-on warning {secret} good"));
        if !secret.is_empty() {
            assert_eq!(shell.run("veritar verify good < /dev/null").0, 3);
        }

        for name in shell.ok("ls good").lines() {
            shell.ok(&format!("rm -rf copy cache restored; cp -r good copy; rm copy/{name}"));
            let restore = format!("{duplicity} --archive-dir cache file://copy restored && diff -r source restored");
            let is_restored = shell.run(&restore).0 == 0;
            let (exit_code, report, _) = shell.run(&format!("veritar verify {secret} copy"));
            assert_eq!(exit_code, i32::from(!is_restored), "{options}, without {name}\n{report}");
        }
    }
}
