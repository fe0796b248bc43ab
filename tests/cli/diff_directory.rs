//! `veritar diff ARCHIVE DIRECTORY`: finds the faults that the tests build into backups, and no others.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};
use support::random::Random;
use support::shell::Shell;
use support::wait::wait_for;
use support::{Need, by_tier, has, is_root, program, scratch, skip};

/// The directory `srv/app`, with four files.
const APP: &str = "mkdir -p srv/app/uploads/2025 && cd srv/app && echo 'port: 80' > app.yml && echo hello > index.html
    echo signed > uploads/contract.txt && echo image > uploads/2025/logo.svg";

/// Returns a time for `--since` that is later than all changes so far, and earlier than all that follow.
fn boundary() -> String {
    // The clock of the file system lags behind the system time by up to 10 ms.
    let time = SystemTime::now() + Duration::from_millis(15);
    let directory = scratch();
    let probe = directory.path().join("probe");
    wait_for("the clock of the file system advances", || {
        fs::write(&probe, "x").unwrap();
        probe.metadata().unwrap().modified().unwrap() > time
    });
    let since_epoch = time.duration_since(UNIX_EPOCH).unwrap();
    format!("@{}.{:09}", since_epoch.as_secs(), since_epoch.subsec_nanos())
}

fn has_birth_times() -> bool {
    has(Need::BirthTimes, scratch().path().metadata().unwrap().created().is_ok())
}

/// The exit code and the JSON report of a comparison.
struct Report {
    code: i32,
    json: Value,
}

impl Report {
    /// Runs a script that ends with `veritar diff` and its arguments.
    #[track_caller]
    fn of(shell: &Shell, script: &str) -> Self {
        let (code, out, error) = shell.run(&format!("{script} --format json"));
        let json = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{script}: {code}\n{out}{error}"));
        Self { code, json }
    }

    /// The paths in one state. Those of directories end with a slash.
    fn paths(&self, state: &str) -> Vec<String> {
        let differences = self.json["differences"].as_array().unwrap().iter();
        let files = differences.filter(|difference| difference["state"] == state).map(|difference| &difference["file"]);
        let slash = |file: &Value| if file["kind"] == "directory" { "/" } else { "" };
        files.map(|file| format!("{}{}", file["path"].as_str().unwrap(), slash(file))).collect()
    }

    /// Asserts the exit code, and all paths that are missing, different, lost, uncertain or unchecked.
    #[track_caller]
    fn assert(&self, code: i32, problems: &[&str]) -> &Self {
        let mut found = Vec::new();
        for state in ["missing", "different", "lost", "uncertain", "unchecked"] {
            found.extend(self.paths(state).iter().map(|path| format!("{state} {path}")));
        }
        let found: Vec<&str> = found.iter().map(String::as_str).collect();
        assert_eq!((self.code, &found[..]), (code, problems), "{:#}", self.json);
        self
    }

    fn count(&self, name: &str) -> u64 {
        self.json["counts"][name].as_u64().unwrap()
    }

    fn source(&self) -> &str {
        self.json["start"]["source"].as_str().unwrap()
    }
}

#[track_caller]
fn diff(shell: &Shell, arguments: &str) -> Report {
    Report::of(shell, &format!("veritar diff {arguments}"))
}

#[test]
fn a_wrong_exclusion_is_found_and_later_changes_do_not_fail() {
    if !has_birth_times() {
        return;
    }
    let shell = Shell::new(APP);
    let since = format!("--since {}", boundary());
    shell.ok("tar -C srv -czf good.tgz app && tar -C srv -czf bad.tgz --exclude uploads app
        cd srv/app && echo more >> app.yml && echo new > new.txt && rm index.html");

    let missing = ["missing uploads/", "missing uploads/2025/logo.svg", "missing uploads/contract.txt"];
    let bad = diff(&shell, &format!("bad.tgz srv/app {since}"));
    assert_eq!(bad.assert(1, &missing).paths("newer"), ["app.yml", "new.txt"]);
    let good = diff(&shell, &format!("srv/app good.tgz {since}"));
    assert_eq!((good.assert(0, &[]).count("same"), good.count("deleted"), good.source()), (2, 1, "since"));

    // The text names the directory once, with the number of its files.
    let text = shell.fails(&format!("veritar diff bad.tgz srv/app {since}"), 1, &[]);
    let lines: Vec<&str> = text.lines().filter(|line| line.contains("uploads")).collect();
    assert!(matches!(lines[..], [line] if line.contains(" 2 ")), "{text}");
    assert_eq!(shell.ok(&format!("veritar diff -q good.tgz srv/app {since}")), "");

    // Without `uploads`, every file is newer, so nothing is compared.
    diff(&shell, &format!("bad.tgz srv/app {since} --exclude uploads")).assert(3, &[]);
    diff(&shell, &format!("bad.tgz srv/app {since} --only '*.svg'")).assert(1, &missing[..2]);

    let schema: Value = serde_json::from_str(&shell.ok("veritar schema directory-diff")).unwrap();
    let keys = |object: &Value| object.as_object().unwrap().keys().cloned().collect::<BTreeSet<String>>();
    assert_eq!(keys(&schema["properties"]), keys(&bad.json));
}

#[test]
fn content_fails_and_metadata_is_only_counted() {
    let shell = Shell::new(APP);
    shell.ok("ln -s app.yml srv/app/link && tar -C srv/app -cf a.tar .
        cd srv/app && echo 'port: 81' > app.yml && ln -sfn index.html link && chmod 600 index.html");

    let report = diff(&shell, "a.tar srv/app --since now");
    assert!(
        report.assert(1, &["different app.yml", "different link"]).paths("metadata").contains(&"index.html".into())
    );
    let report = diff(&shell, "a.tar srv/app --since now --content-only --ignore-property content --exclude link");
    assert_eq!(report.assert(0, &[]).count("metadata"), 0);
}

#[test]
fn what_archives_do_not_store_is_no_fault() {
    let shell = Shell::new(APP);
    let directory = shell.ok("pwd");
    let _socket = std::os::unix::net::UnixListener::bind(format!("{}/srv/app/socket", directory.trim())).unwrap();
    shell.ok("cd srv/app && mkdir empty backups && mkfifo pipe && ln app.yml a && ln app.yml z && ln -s a link && ln -P link l2
        truncate -s 1M sparse && echo data > db && touch -d 2099-01-01 index.html
        tar -cf ../../plain.tar .
        tar -cSf ../../normalised.tar --owner 7 --group 7 --mtime @0 --mode a+w --format posix .
        find . ! -type d | sort -r | tar -cf ../../files.tar -T -
        find . | tar -cf ../../twice.tar -T -
        tar -cf ../../incremental.tar -g ../../snapshot .
        tar -cf backups/own.tar --exclude backups . && echo index > db-shm && touch db-wal");

    let archives = ["plain", "normalised", "files", "twice", "incremental"];
    for archive in archives {
        let report = diff(&shell, &format!("{archive}.tar srv/app --since now --exclude backups"));
        assert_eq!(report.assert(0, &[]).count("same"), 11, "{archive}");
        assert_eq!(report.count("metadata") > 0, archive == "normalised", "{archive}");
    }
    shell.ok("cd srv/app/backups && sha256sum own.tar | tee own.tar.sha256 > SHA256SUMS && touch own.tar.hold");
    diff(&shell, "srv/app/backups/own.tar srv/app --since now").assert(0, &[]);
    diff(&shell, "- srv/app --since now < srv/app/backups/own.tar").assert(0, &[]);
}

#[test]
fn a_move_needs_evidence_in_the_archive() {
    if !has_birth_times() {
        return;
    }
    let shell = Shell::new(APP);
    shell.ok("mkdir -p outside/deep next srv/app/{current,busy,empty}
        echo a > outside/deep/a && echo b > srv/app/busy/b
        echo 1 > srv/app/current/version && echo 2.0 > next/version && echo 2 > next/added
        touch -d 2020-01-01 next && touch -d 2021-01-01 srv/app/empty");
    let arguments = format!("a.tar srv/app --since {}", boundary());
    shell.ok("tar -C srv -cf a.tar app && cd srv/app
        mv uploads renamed && mv empty void && mv busy working && touch working/new");
    assert_eq!(diff(&shell, &arguments).assert(0, &[]).count("newer"), 4);

    // A directory from elsewhere looks like one that was left out, and whose mode has changed since.
    shell.ok("cd srv/app && mv ../../outside . && rm -r current && mv ../../next current");
    let uncertain =
        ["uncertain current/added", "uncertain current/version", "uncertain outside/", "uncertain outside/deep/a"];
    diff(&shell, &arguments).assert(3, &uncertain);
}

#[test]
fn rotated_logs_and_read_mail_are_newer_but_do_not_excuse_other_files() {
    if !has_birth_times() {
        return;
    }
    let shell = Shell::new(
        "mkdir -p s/{new,cur,up} && cd s && echo 1 > i && echo 2 > d.db && echo 3 > up/old && echo 4 > new/mail
        echo 5 > a.log && echo 6 > a.log.1 && echo 7 > b.log && touch c.log && echo 8 > d",
    );
    let since = boundary();
    shell.ok("tar -cf good.tar s && tar -cf bad.tar --exclude d.db --exclude up s && cd s
        for log in a b c; do echo more >> $log.log; done
        mv a.log.1 a.log.2 && mv a.log a.log.1 && mv b.log b-1.log && mv c.log c.log.1 && touch {a,b,c}.log
        mv new/mail cur/mail:2,S && echo row >> d.db && rm d && chmod 750 up && touch pid");

    diff(&shell, &format!("good.tar s --since {since}")).assert(0, &[]);
    let uncertain = ["uncertain d.db", "uncertain up/", "uncertain up/old"];
    diff(&shell, &format!("bad.tar s --since {since}")).assert(3, &uncertain);
}

#[test]
fn a_copy_must_have_every_member() {
    let shell = Shell::new(APP);
    shell.ok("mkdir srv/app/empty copy && tar -C srv/app -cf a.tar . && tar -C copy -xf a.tar");
    diff(&shell, "a.tar copy --since now").assert(0, &[]);

    shell.ok("rm -r copy/{app.yml,empty,uploads/2025}");
    let lost = ["lost app.yml", "lost empty/", "lost uploads/2025/logo.svg"];
    assert_eq!(diff(&shell, "a.tar copy --since now").assert(1, &lost).count("lost"), 3);
    diff(&shell, "a.tar copy --since now --exclude uploads").assert(1, &lost[..2]);
    assert!(shell.fails("veritar diff a.tar copy --since now", 1, &[]).contains("uploads/2025/logo.svg"));
}

#[test]
fn advice_fits_the_mistake() {
    let shell = Shell::new(APP);
    shell.ok("tar -C srv -cf a.tar --exclude uploads app && mkdir big && seq 9999 > big/file
        tar -cf big.tar big && head -c 5000 big.tar > short.tar");

    let compare = |pattern: &str| format!("veritar diff a.tar srv/app --since now --exclude {pattern}");
    for pattern in ["app/uploads", "srv/app/uploads/", "$PWD/srv/app/uploads"] {
        shell.fails(&compare(pattern), 1, &["relative", "./uploads"]);
    }
    let (code, _, error) = shell.run(&compare("/uploads"));
    assert_eq!((code, error.as_str()), (0, ""));

    let text = shell.fails("veritar diff short.tar big --since now", 1, &[]);
    assert!(text.contains("unchecked") && !text.contains("--hash"), "{text}");
}

#[test]
fn changes_do_not_hide_a_wrong_exclusion() {
    if !has_birth_times() {
        return;
    }
    let shell = Shell::new(APP);
    let since = boundary();
    let arguments = |archive| format!("{archive} srv/app --since {since}");
    shell.ok("tar -C srv -cf file.tar --exclude logo.svg app && tar -C srv -cf directory.tar --exclude 2025 app");

    // The parent of the excluded path has not changed, so that path already existed.
    shell.ok("echo more >> srv/app/uploads/2025/logo.svg");
    diff(&shell, &arguments("file.tar")).assert(1, &["missing uploads/2025/logo.svg"]);
    shell.ok("touch srv/app/uploads/2025/new");
    diff(&shell, &arguments("directory.tar")).assert(1, &["missing uploads/2025/", "uncertain uploads/2025/logo.svg"]);

    // Now the directory could also have been moved there.
    shell.ok("touch srv/app/uploads/new");
    diff(&shell, &arguments("directory.tar"))
        .assert(3, &["uncertain uploads/2025/", "uncertain uploads/2025/logo.svg"]);
}

#[test]
fn the_receipt_only_counts_for_its_own_archive() {
    let shell = Shell::new(APP);
    boundary();
    shell.ok("mkdir out
        veritar backup command -q --name app --to out --unencrypted --suffix tar -- tar -C srv -c --exclude app.yml app
        mv out/*.tar a.tar && mv out/*.json a.tar.manifest.json && ln -s a.tar latest.tar");
    boundary();
    shell.ok("echo more >> srv/app/index.html");
    assert_eq!(diff(&shell, "latest.tar srv/app").assert(1, &["missing app.yml"]).source(), "receipt");

    // `verify` also fails an archive that contradicts its receipt.
    let report = Report::of(&shell, "tar -C srv -cf a.tar app; veritar diff a.tar srv/app");
    assert_eq!((report.assert(1, &[]).source(), &report.json["damaged"]), ("mtime", &json!(true)));
}

#[test]
fn a_vague_start_makes_changes_uncertain() {
    if !has_birth_times() {
        return;
    }
    let shell = Shell::new("mkdir app && echo old > app/excluded");
    boundary();
    shell.ok("touch app/kept && tar -cf good.tar app && tar -cf bad.tar --exclude excluded app");
    boundary();
    shell.ok("echo new > app/new");
    boundary();
    shell.ok("cp good.tar copy.tar && cp good.tar app-$(date -u +%F).tar && cp -p good.tar app-2020-01-01.tar
        veritar backup command -q --name copied --to . --unencrypted --path good.tar");

    assert_eq!(diff(&shell, "good.tar app").assert(0, &[]).source(), "mtime");
    assert_eq!(diff(&shell, "app-2020-01-01.tar app").assert(0, &[]).source(), "mtime");
    for (script, source) in [
        ("veritar diff copy.tar app", "mtime"),
        ("veritar diff $(ls app-*.tar | tail -1) app", "name"),
        ("veritar diff copied-*.tar app", "receipt"),
        ("cat good.tar | veritar diff - app", "members"),
    ] {
        assert_eq!(Report::of(&shell, script).assert(3, &["uncertain new"]).source(), source);
    }

    // The archive has a file that was created after the excluded one, so tar must have seen both.
    diff(&shell, "bad.tar app").assert(1, &["missing excluded"]);
}

#[test]
fn the_matching_directory_is_found() {
    let shell = Shell::new(APP);
    shell.ok("mkdir srv/app/app srv/other && echo nested > srv/app/app/app.yml && echo other > srv/other/app.yml
        tar -C srv/app -cf dot.tar . && tar -cf absolute.tar $PWD/srv/app && tar -C srv -cf both.tar other app
        cp -a srv/app copy && cp -a srv/app twin && tar -cf twins.tar copy twin
        tar -cf hidden.tar --exclude 'srv/app/*' srv/app copy && mkdir unrelated && echo x > unrelated/x");
    let absolute = format!("{}/srv/app", shell.ok("pwd").trim().trim_start_matches('/'));

    for (arguments, prefix) in [
        ("dot.tar srv/app", ""),
        ("absolute.tar srv/app", &absolute),
        ("both.tar srv/app/", "app"),
        ("both.tar copy", "app"),
        ("both.tar srv", ""),
        ("twins.tar twin", "twin"),
        ("twins.tar srv/app --prefix ./copy/", "copy"),
    ] {
        let report = diff(&shell, &format!("{arguments} --since now"));
        assert_eq!(report.assert(0, &[]).json["prefix"], prefix, "{arguments}");
    }
    let parent = diff(&shell, "dot.tar srv --since now");
    assert_eq!(parent.assert(1, &["missing other/", "missing other/app.yml"]).json["subdirectory"], "app");

    shell.fails("veritar diff twins.tar srv/app", 2, &["--prefix copy", "--prefix twin"]);
    shell.fails("veritar diff hidden.tar srv/app", 2, &["--prefix srv/app", "--prefix copy"]);
    shell.fails("veritar diff both.tar srv/app --prefix ap", 2, &["--prefix app"]);
    shell.fails("veritar diff both.tar unrelated", 2, &["--prefix"]);
    shell.fails("veritar diff srv copy", 2, &["directories"]);
    shell.fails("veritar diff dot.tar both.tar --since now", 2, &["--since"]);
    shell.fails("veritar diff dot.tar srv/app --limit compared-bytes=1K", 3, &["compared-bytes"]);
}

#[test]
fn encrypted_archives_and_listings_are_compared_and_damage_never_passes() {
    let shell = Shell::new(APP);
    shell.ok("tar -C srv -b 1 -cf a.tar app && head -c -1024 a.tar > no-end.tar && gzip < a.tar | head -c -4 > short.tgz
        veritar list a.tar --format jsonl --hash sha256 > hashed.jsonl && veritar list a.tar --format jsonl > bare.jsonl");

    shell.ok("echo example-secret > secret && chmod 600 secret
        veritar backup command -q --name app --path srv/app --to . --passphrase-file secret");
    diff(&shell, "app-*.gpg srv/app --passphrase-file secret").assert(0, &[]);
    shell.fails("veritar diff app-*.gpg srv/app", 3, &["openpgp/passphrase-missing"]);
    diff(&shell, "hashed.jsonl srv/app --since now").assert(0, &[]);
    diff(&shell, "bare.jsonl srv/app --since now --only app.yml").assert(3, &["unchecked app.yml"]);
    for archive in ["no-end.tar", "short.tgz"] {
        assert_eq!(diff(&shell, &format!("{archive} srv/app --since now")).assert(1, &[]).json["damaged"], true);
    }
}

#[test]
fn unreadable_files_are_inconclusive_unless_there_is_a_fault() {
    if is_root() && !program("setpriv") {
        return;
    }
    let shell = Shell::new(APP);
    shell.ok("tar -C srv -cf good.tar app && tar -C srv -cf bad.tar --exclude app.yml app
        chmod 0 srv/app/{app.yml,uploads}");
    let unprivileged =
        if is_root() { "setpriv --bounding-set=-dac_override,-dac_read_search --inh-caps=-all" } else { "" };
    let compare = |archive| Report::of(&shell, &format!("{unprivileged} veritar diff {archive} srv/app --since now"));
    let (good, bad) = (compare("good.tar"), compare("bad.tar"));
    shell.ok("chmod -R u+rwX srv");

    assert_eq!(good.assert(3, &["unchecked app.yml", "unchecked uploads/"]).count("deleted"), 0);
    // A file that the archive lacks is not read, so it does not matter that it is unreadable.
    bad.assert(1, &["missing app.yml", "unchecked uploads/"]);
}

#[test]
fn other_file_systems_can_be_skipped() {
    if !program("mount") {
        return;
    }
    let shell = Shell::new(APP);
    if shell.run("mkdir srv/app/mounted && unshare --mount mount -t tmpfs none srv/app/mounted").0 != 0 {
        return skip(Need::Mounts);
    }
    let compare = |option| {
        let script = "mount -t tmpfs none srv/app/mounted && echo x > srv/app/mounted/x &&
            tar -C srv --one-file-system -cf a.tar app && veritar diff a.tar srv/app --since now \"$@\"";
        Report::of(&shell, &format!("unshare --mount sh -c '{script}' sh {option}"))
    };
    compare("").assert(1, &["missing mounted/x"]);
    compare("--one-file-system").assert(0, &[]);
}

/// A generated tree, and the state that each of its files must have in the report.
struct GeneratedTree {
    random: Random,
    directories: Vec<String>,
    /// The files that the generator may change. Each directory also has a file `fixed`, which it leaves alone.
    files: Vec<String>,
    expected: BTreeMap<String, &'static str>,
    /// The files that the archive has.
    archived: BTreeSet<String>,
    /// The files and directories that the archive leaves out.
    excluded: Vec<String>,
    deleted: u64,
    /// The commands that have not run yet.
    script: String,
}

impl GeneratedTree {
    fn new(seed: u64) -> Self {
        let (random, directories, expected) = (Random::new(seed), vec!["app".to_owned()], BTreeMap::new());
        let mut tree = Self {
            random,
            directories,
            files: Vec::new(),
            expected,
            archived: BTreeSet::new(),
            excluded: Vec::new(),
            deleted: 0,
            script: String::new(),
        };
        for number in 0..8 {
            let parent = tree.any_directory();
            tree.directories.push(format!("{parent}/d{number}"));
        }
        for directory in tree.directories.clone() {
            tree.script += &format!("mkdir {directory}\n");
            tree.write(&format!("{directory}/fixed"), "same");
        }
        for number in 0..40 {
            let path = format!("{}/f{number}", tree.any_directory());
            tree.write(&path, "same");
            tree.files.push(path);
        }
        tree
    }

    fn any_directory(&mut self) -> String {
        self.directories[self.random.below(self.directories.len())].clone()
    }

    /// Picks a file that no other change has picked.
    fn take_file(&mut self) -> Option<String> {
        (!self.files.is_empty()).then(|| self.files.swap_remove(self.random.below(self.files.len())))
    }

    /// Picks a subdirectory, and withdraws everything below it from further changes. Returns it with its files.
    fn take_directory(&mut self) -> Option<(String, Vec<String>)> {
        let directory = self.any_directory();
        if directory == "app" {
            return None;
        }
        let is_inside = |path: &String| format!("{path}/").starts_with(&format!("{directory}/"));
        self.directories.retain(|path| !is_inside(path));
        self.files.retain(|path| !is_inside(path));
        let files = self.expected.keys().filter(|path| is_inside(path)).cloned().collect();
        Some((directory, files))
    }

    /// Writes new content. Its size never changes, so that only a digest can tell two versions apart.
    fn write(&mut self, path: &str, state: &'static str) {
        self.script += &format!("echo {:012} > {path}\n", self.random.below(1 << 39));
        self.expected.insert(path.to_owned(), state);
    }

    /// Returns the option that `diff` needs to find the directory in the archive.
    fn archive_with_exclusions(&mut self) -> &'static str {
        let mut excluded = Vec::new();
        if let Some((directory, files)) = self.take_directory() {
            self.expected.extend(files.into_iter().map(|path| (path, "missing")));
            excluded.push(directory);
        }
        for _ in 0..self.random.below(3) {
            let Some(path) = self.take_file() else { break };
            self.expected.insert(path.clone(), "missing");
            excluded.push(path);
        }

        let format = ["gnu", "posix", "ustar"][self.random.below(3)];
        // Without the name `app`, what is left after the exclusions can match each subdirectory equally well.
        let (operands, prefix) = [("app", ""), ("-C app .", "--prefix ."), ("$PWD/app", "")][self.random.below(3)];
        let options: String =
            excluded.iter().map(|path| format!(" --exclude {}", path.rsplit('/').next().unwrap())).collect();
        self.script += &format!("tar --format {format} -cf a.tar{options} {operands}\n");
        self.archived = self.paths("same").iter().map(|path| format!("app/{path}")).collect();
        self.excluded = excluded;
        prefix
    }

    /// Changes some of what was excluded together with its parent, so that the timestamps no longer show its age.
    fn use_excluded(&mut self) {
        for path in std::mem::take(&mut self.excluded) {
            if self.random.below(2) == 0 {
                continue;
            }
            let is_appended = self.expected.contains_key(&path) && self.random.below(2) == 0;
            let change = if is_appended { "echo more >>" } else { "chmod 750" };
            self.script += &format!("{change} {path}; touch {path}-journal; rm {path}-journal\n");
            for (file, state) in &mut self.expected {
                if format!("{file}/").starts_with(&format!("{path}/")) {
                    *state = "uncertain";
                }
            }
        }
    }

    /// Appends to a file, renames it, and creates a new one in its place.
    fn rotate(&mut self) {
        let Some(path) = self.take_file() else { return };
        self.script += &format!("echo more >> {path}; mv {path} {path}.1\n");
        self.expected.insert(format!("{path}.1"), "newer");
        self.write(&path, "newer");
    }

    /// Changes and adds files, which then have the states `changed` and `added`.
    fn change_files(&mut self, changed: &'static str, added: &'static str) {
        for number in 0..self.random.below(4) {
            let Some(path) = self.take_file() else { break };
            self.write(&path, changed);
            let path = format!("{}/{added}{number}", self.any_directory());
            self.write(&path, added);
        }
    }

    fn rename(&mut self, from: &str, files: Vec<String>) {
        self.script += &format!("mv {from} {from}-renamed\n");
        for path in files {
            let state = self.expected.remove(&path).unwrap();
            self.deleted += u64::from(self.archived.contains(&path));
            // Only a file that the archive has with the same content is known to have moved.
            let state = if state == "same" { "newer" } else { "uncertain" };
            self.expected.insert(path.replacen(from, &format!("{from}-renamed"), 1), state);
        }
    }

    fn move_and_delete(&mut self) {
        if let Some((directory, files)) = self.take_directory() {
            self.rename(&directory, files);
        }
        if let Some(path) = self.take_file() {
            self.rename(&path, vec![path.clone()]);
        }
        if let Some(path) = self.take_file() {
            self.script += &format!("rm {path}\n");
            self.expected.remove(&path);
            self.deleted += 1;
        }
    }

    fn paths(&self, state: &str) -> Vec<String> {
        let paths = self.expected.iter().filter(|(_, expected)| **expected == state);
        paths.map(|(path, _)| path["app/".len()..].to_owned()).collect()
    }
}

#[test]
fn generated_changes_get_the_states_that_the_generator_expects() {
    if !has_birth_times() {
        return;
    }
    for seed in 0..by_tier(12, 500) {
        let mut tree = GeneratedTree::new(seed);
        let prefix = tree.archive_with_exclusions();
        // The start that veritar is told comes after these changes, so the archive should have them.
        tree.change_files("different", "missing");
        let shell = Shell::new(&std::mem::take(&mut tree.script));
        let since = boundary();
        tree.use_excluded();
        tree.move_and_delete();
        tree.rotate();
        tree.change_files("newer", "newer");
        shell.ok(&tree.script);

        let report = diff(&shell, &format!("a.tar app {prefix} --since {since} --threads {}", 1 + seed % 3));
        for state in ["missing", "different", "newer", "uncertain", "unchecked"] {
            let mut found = report.paths(state);
            found.retain(|path| !["missing", "uncertain"].contains(&state) || !path.ends_with('/'));
            assert_eq!(found, tree.paths(state), "seed {seed}, {state}");
        }
        let has_faults = tree.expected.values().any(|state| ["missing", "different"].contains(state));
        let code_without_faults = if tree.paths("uncertain").is_empty() { 0 } else { 3 };
        let code = if has_faults { 1 } else { code_without_faults };
        let expected = (code, tree.paths("same").len() as u64, tree.deleted);
        assert_eq!((report.code, report.count("same"), report.count("deleted")), expected, "seed {seed}");
    }
}
