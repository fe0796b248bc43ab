//! Intact data can always be had by the command that veritar prints, and every difference is reported.

use std::collections::BTreeMap;

use support::random::Random;
use support::shell::Shell;
use support::{at, by_tier, has_root, program, programs, sampled};

/// Zip files store both times of a file. Reading a file does not change an access time that lies in the future.
const TREE: &str = "mkdir -p s/d; for n in 1 2 3 4; do seq $n 7 9000 | tee s/f$n | tac > s/d/g$n; done
    chmod 777 s/f1; chmod 600 s/f2; ln -s f1 s/soft; ln s/f3 s/hard
    (cd s/d; touch -d 2020-02-02 g1; zip -qX ../inner.zip g1); find s | sort > names
    xargs touch -hmd 2020-02-02 < names; xargs touch -had 2037-02-02 < names";

/// The commands that write each container, and that unpack it. bsdtar copies from a tar, because it would otherwise
/// store the times at which the files were changed.
const CONTAINERS: [(&str, &str); 4] = [
    ("tar -c --no-recursion -T names", "tar -xf plain -C peer"),
    ("zip -qy x.zip -@ < names; cat x.zip", "unzip -qo plain -d peer"),
    (
        "tar -c --hard-dereference --no-recursion -T names | bsdtar -cf x.zip --format zip @-; cat x.zip",
        "unzip -qo plain -d peer",
    ),
    ("7zz a -snl -mm=Deflate64 -mtc=off -mta=off x.zip s > /dev/null; cat x.zip", "unzip -qo plain -d peer"),
];

/// Returns the type and content, the mode and the time of each file and link below `directory`.
fn files(shell: &Shell, directory: &str) -> BTreeMap<String, [String; 3]> {
    let list = r"find . -path './VERITAR-*' -prune -o -type l -printf '%p - - %l\n' -o -type f -printf '%p %m %Ts ' -exec md5sum {} \;";
    let text = shell.run(&format!("cd {directory}; {list}")).1;
    let lines =
        text.lines().map(|line| line.split(' ').map(str::to_owned).collect::<Vec<_>>()).filter(|words| words.len() > 3);
    lines.map(|words| (words[0][2..].to_owned(), [3, 1, 2].map(|index| words[index].clone()))).collect()
}

#[test]
fn any_container_source_and_target_gives_what_the_usual_programs_give() {
    if !["zip", "unzip", "7zz", "bsdtar", "strace", "age", "zstd"].iter().all(|name| program(name)) {
        return;
    }
    let shell = Shell::new(&format!("{TREE}; age-keygen -o key"));
    let original = {
        shell.ok("mkdir original; cp -a s original");
        files(&shell, "original")
    };
    let write_containers = || {
        CONTAINERS.map(|(pack, _)| {
            shell.ok(&format!("rm -f x.zip; ({pack}) > plain"));
            shell.read("plain")
        })
    };
    // A seed must stand for the same bytes in every run. The command changes the time of the last change of each file.
    let containers = write_containers();
    shell.ok("sleep 1; xargs touch -hmd 2020-02-02 < names");
    assert!(containers == write_containers(), "a container depends on the time");

    for seed in 0..by_tier(10, 800) {
        let mut random = Random::new(seed);
        let container = random.below(CONTAINERS.len());
        let (pack, unpack) = CONTAINERS[container];
        let layer = ["cat", "gzip", "zstd", "age -e -i key"][random.below(4)];
        let source = ["a", "- < <(cat a)", "backup.tar.a*"][random.below(3)];
        let limit = ["mknodat:error=EPERM", "symlinkat,linkat:error=EPERM", "fchmod:retval=0", "utimensat:retval=0"]
            [random.below(4)];
        let limited = format!(
            "strace -f --seccomp-bpf -o /dev/null -e trace={} -e inject={limit}",
            limit.split(':').next().unwrap()
        );

        shell.ok("rm -rf out peer backup.*; mkdir peer");
        let mut plain = containers[container].clone();
        let place = 600 + random.below(plain.len() * 3 / 4);
        // A tar has no checksums by which changed content could be noticed.
        let damage = random.below(if unpack.starts_with("tar") { 3 } else { 5 });
        match damage {
            2 => plain.truncate(place),
            3 => plain[place..place + 300].fill(0),
            4 => drop(plain.drain(place..place + 300)),
            _ => {}
        }
        shell.write("plain", &plain);
        shell.ok(&format!("{layer} < plain > a; split -b 4k a backup.tar.; {limited} {unpack} < /dev/null || true"));

        let key = if layer.starts_with("age") { "--secret-key key" } else { "" };
        let extract = format!("{limited} veritar extract {source} {key} --to out 2>&1");
        let (first_exit, mut report, _) = shell.run(&extract);
        let case = format!("seed {seed}, damage {damage} at {place}: {pack} | {layer} | {extract}");
        assert_eq!(first_exit, i32::from(damage > 1 || limit.contains("link")), "{case}\n{report}");
        if first_exit != 0 {
            assert!(report.contains("add --salvage"), "{case}\n{report}");
            report = shell.fails(&format!("test ! -e out; {extract} --salvage"), 1, &[]);
        }

        let (ours, peer) = (files(&shell, "out"), files(&shell, "peer"));
        let lacks_directory = report.contains("entry in the zip directory is lost") && damage == 2;
        for (path, [content, mode, time]) in &original {
            let is_reported = match ours.get(path) {
                None if peer.get(path).is_some_and(|file| file[0] == *content && mode != "-") => false,
                None => report.contains(path) || report.contains("may be missing"),
                Some(_) if lacks_directory && mode == "-" => true,
                Some(file) => {
                    file[0] == *content
                        && (file[1] == *mode || lacks_directory || report.contains("ignored the mode"))
                        && (file[2] == *time || report.contains("modification time"))
                }
            };
            assert!(is_reported, "{path}: {:?}\n{case}\n{report}", ours.get(path));
        }
        let list = shell.run("cat out/VERITAR-MEMBERS.txt").1;
        let is_explained = |path| original.contains_key(path) || list.contains(&format!("unproved\t{path}"));
        assert!(ours.keys().all(is_explained), "{ours:?}\n{case}");
    }
    shell.fails("tar -c s | age -e -i key | head -c -1 > a; veritar extract a --secret-key key --to forged", 1, &[]);
    shell.ok("test ! -e forged");
}

/// Writes the files in `s` to `a.zip`, and damages one of them so that it seems to end where a later one ends.
const OVERRUN: &str = r#"
import io, os, random, struct, sys, zipfile
seed = int(sys.argv[1])
random.seed(seed)
damage = ["lost bytes", "block length", "block length and no directory"][seed % 3]

class Pipe(io.BytesIO):
    def seek(self, *_): raise OSError()

damaged = random.randrange(3)
last_covered = random.randrange(damaged + 1, 5)
out, method = (io.BytesIO(), zipfile.ZIP_STORED) if damage == "lost bytes" else (Pipe(), zipfile.ZIP_DEFLATED)
with zipfile.ZipFile(out, "w", method, compresslevel=0) as archive:
    for number in range(5):
        with open(f"s/{number}", "wb") as file:
            file.write(random.randbytes(6000 if number == damaged else random.randrange(1, 900)))
        archive.write(f"s/{number}")
    starts = [member.header_offset for member in archive.infolist()] + [archive.start_dir]

data = bytearray(out.getvalue())
content = starts[damaged] + 30 + len("s/0")
covered_bytes = starts[last_covered + 1] - starts[damaged + 1]
if damage == "lost bytes":
    del data[content:content + covered_bytes]
else:
    assert struct.unpack_from("<BH", data, content) == (1, 6000), "expected a single stored block"
    struct.pack_into("<Hh", data, content + 1, 6000 + covered_bytes, ~(6000 + covered_bytes))
if "no directory" in damage:
    del data[starts[-1] + 10:]
open("a.zip", "wb").write(data)
os.remove(f"s/{damaged}")
"#;

#[test]
fn a_damaged_zip_member_does_not_hide_later_ones() {
    if !program("python3") {
        return;
    }
    let shell = Shell::new(":");
    shell.write("overrun.py", OVERRUN.as_bytes());
    for seed in 0..by_tier(9, 60) {
        shell.ok(&format!("rm -rf s out; mkdir s; python3 overrun.py {seed}"));
        let report = shell.fails("veritar extract a.zip --to out --salvage", 1, &[]);
        let (exit, differences, _) = shell.run("diff -r s out/s");
        assert_eq!(exit, 0, "seed {seed}: {differences}\n{report}");
    }
}

#[test]
fn the_zip_directory_confirms_a_member_whose_descriptor_is_damaged() {
    const DESCRIPTOR_BYTES: usize = 16;
    if !["bsdtar", "python3"].iter().all(|name| program(name)) {
        return;
    }
    // Without compression, deflate stores the text as it is, so a changed byte still decodes.
    let shell = Shell::new(
        "mkdir s; for n in 0 1 2; do seq $n 900 > s/$n; done; bsdtar -acf good.zip s/*
        python3 -c 'import sys, zipfile
with zipfile.ZipFile(sys.stdout.buffer, \"w\", zipfile.ZIP_DEFLATED, compresslevel=0) as archive:
    for n in range(3): archive.write(f\"s/{n}\")' | cat > literal.zip",
    );
    let salvage = |zip: &[u8]| {
        shell.write("a.zip", zip);
        shell.fails("veritar verify a.zip --rules none", 1, &[]);
        shell.fails("rm -rf out; veritar extract a.zip --to out --salvage", 1, &[])
    };
    for name in ["good.zip", "literal.zip"] {
        let good = shell.read(name);
        let descriptors: Vec<usize> =
            (0..good.len()).filter(|start| good[*start..].starts_with(b"PK\x07\x08")).collect();
        assert_eq!(descriptors.len(), 3);
        for (member, start) in descriptors.into_iter().enumerate() {
            for intact_bytes in (0..=12).step_by(by_tier(12, 1)) {
                let mut zip = good.clone();
                zip[start + intact_bytes..start + DESCRIPTOR_BYTES].fill(0);
                let report = salvage(&zip);
                assert_eq!(shell.run("diff -r s out/s").0, 0, "{name}, {member}, {intact_bytes}: {report}");

                zip[start - 20] ^= 1;
                let report = salvage(&zip);
                assert_eq!(shell.run(&format!("test -e out/s/{member}")).0, 1, "{name}, {member}: {report}");
            }
        }
    }
}

#[test]
fn the_command_that_a_failure_recommends_gets_the_files() {
    // Without one of these programs, tar finds nothing in the archives of its format, and the test is less strict.
    for name in ["bzip2", "compress", "lzip", "xz", "zstd"] {
        let _ = program(name);
    }
    let shell = Shell::new(&format!("install -m 600 {} passphrase", at("passphrase")));
    let archives = shell.ok(&format!("find {} -maxdepth 1 -type f ! -name '*.expect' | sort", at("bad")));
    let (mut followed, mut problems) = (0, Vec::new());
    for archive in sampled(13, archives.lines()) {
        let secret =
            if archive.ends_with("gpg") || archive.ends_with("age") { "--passphrase-file passphrase" } else { "" };
        let (_, report, _) = shell.run(&format!("rm -rf out peer; veritar extract {archive} {secret} --to out"));
        let Some(command) = report.lines().last().filter(|line| line.starts_with("  veritar ")) else { continue };
        followed += 1;
        let (exit, salvage, _) = shell.run(command);
        let count = |script: &str| shell.run(script).1.lines().count();
        let ours = count("find out -mindepth 1");
        // Not every damaged archive has anything to recover. tar must then find nothing either.
        let by_tar = || count(&format!("mkdir peer; tar -xf {archive} -C peer || true; find peer -type f -size +0"));
        let may_be_empty = report.contains("what can be recovered") || salvage.contains("extract/refused");
        if ![0, 1, 3].contains(&exit) || (ours == 0 && (!may_be_empty || by_tar() > 0)) {
            problems.push(format!("{command}\n{salvage}"));
        }
    }
    assert!(followed > by_tier(5, 50) && problems.is_empty(), "{followed}\n{}", problems.concat());
}

#[test]
fn unknown_content_is_decoded() {
    let shell = Shell::new(":");
    shell.write("disk.img", &Random::new(1).bytes(50_000));
    shell.ok("gzip -k disk.img; veritar cat disk.img.gz | cmp - disk.img; veritar extract disk.img.gz --to out; cmp {,out/}disk.img");
    let report = shell.fails("cp disk.img.gz a.tar.gz; veritar extract a.tar.gz --to tar", 3, &[]);
    shell.ok(&format!("{} || test $? = 3; cmp disk.img tar/a.tar", report.lines().last().unwrap()));
    let report = shell.fails("(head -c 32768 /dev/zero; cat disk.img) | tee iso | gzip > iso.gz; veritar extract iso.gz --to zeros --salvage", 1, &[]);
    assert!(report.contains("veritar cat"), "{report}");
    shell.ok("cmp iso <(veritar cat iso.gz)");
    shell.fails("truncate -s -1 disk.img.gz; veritar extract disk.img.gz --to cut", 1, &[]);
}

#[test]
fn zip_files_keep_their_members() {
    if !programs(&["zip", "python3"]) {
        return;
    }
    let shell = Shell::new(TREE);
    shell.write("app.db", &veritar_testkit::products::containers::snapshot());
    shell.ok("zip -q a.zip app.db s/f1; gzip < a.zip | veritar extract - --to out; cmp {,out/}app.db; cmp {,out/}s/f1");
    shell.ok("echo 'Welcome to the server' | cat - a.zip > b.zip; veritar repair b.zip --to c.zip || test $? = 3; cmp a.zip c.zip");
    shell.ok(r#"python3 -c 'import zipfile
with zipfile.ZipFile("w.zip", "w") as z:
    name = zipfile.ZipInfo("Men#\\B#ro\\a"); name.create_system = 0; z.writestr(name, "x")
data = open("w.zip", "rb").read().replace(b"Men#\\B#", b"Men\x81\\B\x81"); open("w.zip", "wb").write(data)'
        veritar extract w.zip --to w --charset cp437; test -f w/Menü/Büro/a"#);
}

#[test]
fn members_are_selected_and_parts_are_not_taken_alone() {
    if !program("zip") {
        return;
    }
    let shell = Shell::new(&format!("{TREE}; tar -cf a.tar s"));
    assert_eq!(shell.ok("veritar extract -q a.tar --to out --only 'g*' --exclude 'g[12]'; ls out/s/d"), "g3\ng4\n");
    let report = shell.fails("cd s/d; tar -cPf up.tar ../f1; veritar extract up.tar --to out", 1, &[]);
    assert!(report.contains("--strip-components 1"), "{report}");
    shell.ok("veritar extract s/d/up.tar --to up --strip-components 1; cmp {s,up}/f1");
    shell.ok("(yes || true) | head -c 19968 > big; tar -cf b.tar big s/f1; split -b 20k b.tar c.tar.; split -db 20k b.tar d.tar.");
    for command in ["verify --allow-unknown c.tar.ab", "extract d.tar.01 --to later"] {
        assert!(shell.fails(&format!("veritar {command}"), 1, &[]).contains("later part"));
    }
}

#[test]
fn owners_whiteouts_and_inherited_lists() {
    if !has_root() || !programs(&["setfacl", "zip"]) {
        return;
    }
    let shell =
        Shell::new(&format!("{TREE}; mknod s/gone c 0 0; tar -cf a.tar --owner daemon:4321 s; setfacl -dm u:77:rwx ."));
    assert!(shell.ok("VERITAR_FAIL_ON=warning veritar extract a.tar --to out").contains("--owners name"));
    assert_eq!(shell.ok("stat -c %u out/s/gone; getfacl -Rs out"), "4321\n");
    shell.fails("veritar extract a.tar --to named --strict", 1, &[]);
    assert_eq!(
        shell.ok("veritar extract -q a.tar --to named --strict --owners name; stat -c %U named/s/f1"),
        "daemon\n"
    );
}

#[test]
fn empty_mount_points_receive_their_files() {
    if !program("zip") {
        return;
    }
    let shell = Shell::new(&format!("{TREE}; chmod 710 s/d; tar -cf a.tar s; umask 022; mkdir -p out/s/d out/proc"));
    let script = "head -c 9000 a.tar | veritar extract - --to out || find out | wc -l | grep -x 4
        veritar extract a.tar --to out; diff -r s out/s; tar -df a.tar -C out; rmdir out/proc";
    let has_mount = program("mount");
    if has_mount && shell.run("unshare -m mount -t tmpfs none out/s/d").0 == 0 {
        shell.ok(&format!("unshare -m bash -ec 'mount -t tmpfs none out/s/d; {script}'"));
    } else {
        shell.ok(script);
    }
}
