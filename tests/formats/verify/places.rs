//! The same data gets the same verdict, wherever it lies: a table of contents, whole and damaged, and of places.

use std::path::{Path, PathBuf};

use support::launch::{run, tool};
use support::members::add;
use support::{corpus, program, scratch, verify_file, verify_source, whole};
use veritar_testkit::gzip;
use veritar_testkit::products::{Member, containers, databases, images, pack, swarm};
use veritar_verify::Verdict;

/// A backup, as files below a folder. The paths of one that is a folder begin with its name.
pub struct Content {
    pub name: &'static str,
    pub files: Vec<Member>,
    pub is_damaged: bool,
}

/// Each kind, whole and with damage in one of its files.
pub fn contents() -> Vec<Content> {
    let single = |name: &str, content: Vec<u8>| {
        let mut members = Vec::new();
        add(&mut members, name, &content);
        members
    };
    let first = |mut members: Vec<Member>| members.remove(0).content.unwrap();
    let folder = |name: &str, mut members: Vec<Member>| {
        members.iter_mut().for_each(|member| member.name = format!("{name}/{}", member.name));
        members
    };
    let cut = |content: &mut Vec<u8>| content.truncate(content.len() * 2 / 3);
    let flip = |content: &mut Vec<u8>| {
        let middle = content.len() / 2;
        content[middle] ^= 1;
    };
    let clear = |content: &mut Vec<u8>| content.clear();
    type Damage<'d> = &'d dyn Fn(&mut Vec<u8>);
    let mut kinds: Vec<(&str, Vec<Member>, &str, Damage)> = vec![
        ("SQL", single("shop.sql", first(databases::sql_dump())), "shop.sql", &cut),
        (
            "custom dump",
            single("shop.dump", std::fs::read(corpus().join("kept/shop.pgdump")).unwrap()),
            "shop.dump",
            &cut,
        ),
        ("SQLite", single("shop.db", first(databases::sqlite_database())), "shop.db", &cut),
        ("etcd", single("snapshot.db", containers::snapshot()), "snapshot.db", &flip),
        ("Swarm", swarm::manager(), "swarm-node.crt", &clear),
        ("registry", folder("images", images::classic("")), "/data", &flip),
        ("GitLab", folder("1516176001_gitlab_backup", containers::gitlab()), "database.sql.gz", &cut),
        ("PostgreSQL folder", folder("shop.dir", databases::postgres_dump()), "3344.dat", &cut),
    ];
    if let Some(files) = database_with_log() {
        // The tables are only in the log, which counts up to its first damaged page.
        kinds.push(("SQLite with its log", files, "shop.db-wal", &|content| content[100] ^= 1));
    }
    let damaged = |files: &[Member], path: &str, damage: Damage| {
        let mut files = files.to_vec();
        let file = files.iter_mut().find(|file| file.name.ends_with(path) && file.content.is_some()).unwrap();
        damage(file.content.as_mut().unwrap());
        files
    };
    let both = kinds.into_iter().flat_map(|(name, files, path, damage)| {
        let damaged = damaged(&files, path, damage);
        [(files, false), (damaged, true)].map(|(files, is_damaged)| Content { name, files, is_damaged })
    });
    both.collect()
}

/// A database that was copied while a program had it open.
fn database_with_log() -> Option<Vec<Member>> {
    if !program("sqlite3") {
        return None;
    }
    let folder = scratch();
    let commands = "pragma journal_mode = wal; create table goods(name); insert into goods values ('bread');\n\
                    .shell cp shop.db copy; cp shop.db-wal copy-wal\n";
    let script = format!("sqlite3 shop.db <<'END'\n{commands}END\n");
    let output = tool("sh").args(["-c", &script]).current_dir(folder.path()).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let mut members = Vec::new();
    for (name, copy) in [("shop.db", "copy"), ("shop.db-wal", "copy-wal")] {
        add(&mut members, name, &std::fs::read(folder.path().join(copy)).unwrap());
    }
    Some(members)
}

/// Writes the files into `folder`, and returns the path of the backup.
fn write(files: &[Member], folder: &Path) -> PathBuf {
    tar::Archive::new(&*pack(files)).unpack(folder).unwrap();
    let first = &files[0].name;
    folder.join(first.split('/').next().unwrap())
}

#[test]
#[ignore = "nightly: starts the program many times"]
fn verdicts_do_not_depend_on_the_place() {
    let contents = contents();
    for Content { name, files, is_damaged } in contents {
        let folder = scratch();
        let alone = write(&files, &folder.path().join("alone"));
        let among_others = folder.path().join("others");
        write(&files, &among_others);
        std::fs::write(among_others.join("notes.txt"), "all is well\n").unwrap();
        std::fs::write(among_others.join("other.sql.gz"), gzip(databases::mysql_dump("old", "8.0.36").as_bytes()))
            .unwrap();
        // As people pack a site: rules describe some of these archives, and others only by their content.
        let mut site = files.clone();
        site.iter_mut().for_each(|member| member.name = format!("site/{}", member.name));
        add(&mut site, "site/index.html", b"<p>Bread and rolls</p>\n");
        let tar = pack(&site);
        let mut outer = Vec::new();
        add(&mut outer, "monday/site.tar.gz", &gzip(&tar));
        add(&mut outer, "monday/notes.txt", b"all is well\n");
        let [packed, twice] = [("site.tar", tar), ("week.tar", pack(&outer))].map(|(name, bytes)| {
            let path = folder.path().join(name);
            std::fs::write(&path, &bytes).unwrap();
            assert_eq!(verify_source(name, whole(&bytes), 3).verdict, verify_file(&path, 1).verdict);
            path
        });
        for (place, path) in
            [("alone", &alone), ("among others", &among_others), ("in a tar", &packed), ("in a tar in a tar", &twice)]
        {
            let case = format!("{name} {place}, damaged: {is_damaged}");
            let (code, out, error) = run(&["verify", path.to_str().unwrap()]);
            assert_eq!(code == 1, is_damaged, "{case}: {out}{error}");
            if place != "among others" {
                let outcome = verify_file(path, 1);
                assert_eq!(outcome.verdict == Verdict::Fail, is_damaged, "{case}, by the library: {outcome:#?}");
            }
        }
    }
}
