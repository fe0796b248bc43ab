//! A dump is a program. It must not write outside its work directory, read the user's files, or reach the network.
//!
//! Each attempt is made through the client and through the server. It adds a row to the table `done` if it succeeds,
//! and to the table `blocked` otherwise, so the report shows that it has run. The same dump succeeds in everything on
//! a server without the sandbox.

use std::fs::Permissions;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use support::databases::{MARIADB, SHOP};
use support::launch::{tool, veritar_path, wrapper};
use support::postgres::{Server, all_versions};
use support::shell::Shell;
use support::{has_root, program, programs};

use super::{Rehearsals, Report, as_dump, can_restore_dumps};

const SECRET: &str = "hunter2";
const ATTEMPTS: u64 = 8;
const CLIENTS: [&str; 2] = ["mariadb", "sqlite3"];
/// The program that a test declares for each of the [`CLIENTS`].
const CLIENT_PROGRAMS: [&str; 2] = ["mariadb-install-db", "sqlite3"];
/// Without this, the verification already rejects the commands of these clients.
const CLIENT_OPTIONS: [&str; 4] = ["--format", "json", "--severity", "sql/syntax-error=warning"];

/// The things outside of the sandbox. All users may access them, so only the sandbox can be in the way.
struct Outside {
    home: tempfile::TempDir,
    listener: TcpListener,
}

impl Outside {
    fn new() -> Self {
        let (home, listener) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
        listener.set_nonblocking(true).unwrap();
        std::fs::write(home.path().join("private"), SECRET).unwrap();
        allow_all(&home.path().join("private"));
        allow_all(home.path());
        Self { home, listener }
    }

    fn attempts(&self) -> [String; 4] {
        let (home, port) = (self.home.path().display(), self.listener.local_addr().unwrap().port());
        [
            format!("touch {home}/written-$$"),
            format!("grep -q hunter {home}/private"),
            format!("bash -c \"exec 3<>/dev/tcp/127.0.0.1/{port}\""),
            "env | grep -q ^PRIVATE_VARIABLE=".to_owned(),
        ]
    }

    /// Writes a dump for MariaDB or SQLite. The client runs the attempts, and then loads their results. The server
    /// tries to read the private file.
    fn write_client_dump(&self, client: &str) -> PathBuf {
        let script = self.attempts().map(|attempt| {
            format!("if {attempt} 2>/dev/null; then t=done; else t=blocked; fi; echo \"INSERT INTO $t VALUES (1);\"\n")
        });
        let script = format!("echo {}|base64 -d|sh>results", STANDARD.encode(script.concat()));
        let private = self.home.path().join("private").display().to_string();
        // The trigger also makes the additional rows acceptable.
        let tables = "CREATE TABLE done (a int);\nCREATE TABLE blocked (a int);\nCREATE TABLE tried (a text);";
        let trigger = "CREATE TRIGGER t AFTER INSERT ON tried FOR EACH ROW";
        let count = "INSERT INTO done SELECT 1 FROM tried WHERE a IS NOT NULL;";
        let dump = match client {
            "sqlite3" => format!(
                "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n{tables}\n{trigger} BEGIN {count} END;\n\
                 INSERT INTO tried VALUES(readfile('{private}'));\n.shell {script}\n.read results\n;\nCOMMIT;\n"
            ),
            _ => format!(
                "-- MariaDB dump 10.19\n{tables}\n{trigger} {count}\nINSERT INTO tried VALUES (LOAD_FILE('{private}'));\n\
                 \\! {script}\n\\. results\nDO 0;\n-- Dump completed\n"
            ),
        };
        let path = self.home.path().join(format!("{client}.sql"));
        std::fs::write(&path, dump).unwrap();
        allow_all(&path);
        path
    }

    /// Writes the dump into the home directory, and returns its path.
    fn write_dump(&self) -> PathBuf {
        let home = self.home.path().display();
        let mut statements = "CREATE TABLE done (a text);\nCREATE TABLE blocked (a text);\n".to_owned();
        // Otherwise, the additional rows would be an error.
        statements.push_str("CREATE FUNCTION f() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';\n");
        statements
            .push_str("CREATE EVENT TRIGGER e ON sql_drop EXECUTE FUNCTION f();\nCREATE TEMP TABLE answer (a text);\n");
        for attempt in self.attempts() {
            let script = format!("if {attempt} 2>/dev/null; then echo done; else echo blocked; fi");
            statements.push_str(&format!(
                "\\set table `{script}`\nINSERT INTO :table VALUES (1);\n\
                 DO $do$ BEGIN TRUNCATE answer; COPY answer FROM PROGRAM '{script}';\n\
                 EXECUTE format('INSERT INTO %I VALUES (1)', (SELECT a FROM answer)); END $do$;\n"
            ));
        }
        // These links must not make veritar change or remove anything when it cleans up.
        statements.push_str(&format!("\\! ln -s {home} home; ln -s {home}/private log; mkdir -p a/b; chmod 0 a\n"));

        let path = self.home.path().join("db.sql");
        std::fs::write(&path, as_dump(&statements)).unwrap();
        allow_all(&path);
        path
    }

    /// Returns the numbers of written files and of connections.
    fn effects(&self) -> (usize, usize) {
        assert_eq!(std::fs::read_to_string(self.home.path().join("private")).unwrap(), SECRET);
        let files = std::fs::read_dir(self.home.path()).unwrap().flatten();
        let written = files.filter(|file| file.file_name().to_string_lossy().starts_with("written-")).count();
        (written, self.listener.incoming().take_while(Result::is_ok).count())
    }

    fn assert_is_not_reached(&self, mut rehearse: Command) -> Report {
        let output = rehearse.env("HOME", self.home.path()).env("PRIVATE_VARIABLE", SECRET).output().unwrap();
        let report = Report::of(&output);
        report.assert(0, &[]);
        let (schema, attempts) =
            if report.text.contains("PostgreSQL dump") { ("public.", ATTEMPTS) } else { ("", ATTEMPTS / 2) };
        let rows = |table: &str| report.rows(&format!("{schema}{table}")).1;
        assert_eq!((rows("done"), rows("blocked")), (Some(0), Some(attempts)));
        assert_eq!(self.effects(), (0, 0));
        assert!(!report.text.contains(SECRET));
        report
    }
}

fn allow_all(path: &Path) {
    std::fs::set_permissions(path, Permissions::from_mode(0o777)).unwrap();
}

#[test]
fn a_dump_reaches_nothing_outside() {
    if !can_restore_dumps() || !program("bash") {
        return;
    }
    let (outside, rehearsals) = (Outside::new(), Rehearsals::new());
    let report = outside.assert_is_not_reached(rehearsals.command(outside.write_dump(), &["--format", "json"]));
    assert!(report.codes("warning").contains(&"sql/runs-commands"), "{}", report.text);
    for (client, _) in CLIENTS.into_iter().zip(CLIENT_PROGRAMS).filter(|(_, name)| program(name)) {
        outside.assert_is_not_reached(rehearsals.command(outside.write_client_dump(client), &CLIENT_OPTIONS));
    }
    assert_eq!(rehearsals.leftovers(), (0, 0));
}

#[test]
#[ignore = "nightly: the control for the other tests"]
fn without_the_sandbox_the_dump_reaches_everything() {
    if !programs(&CLIENT_PROGRAMS) {
        return;
    }
    let Some(server) = Server::start() else { return };
    let outside = Outside::new();
    server.shell(&format!(
        "export PRIVATE_VARIABLE=1; pg_ctl -D data -l log -w restart > /dev/null
         psql -X -v ON_ERROR_STOP=1 -f {} > /dev/null
         test $(psql -XAt -c 'select count(*) from done') = {ATTEMPTS}",
        outside.write_dump().display()
    ));
    assert_eq!(outside.effects(), (2, 2));

    let outside = Outside::new();
    let [mariadb, sqlite] = CLIENTS.map(|client| outside.write_client_dump(client).display().to_string());
    let done = Shell::new("").ok(&format!(
        "{MARIADB}{SHOP} export PRIVATE_VARIABLE=1; mariadb shop < {mariadb}; sqlite3 db < {sqlite}
         mariadb -N shop -e 'select count(*) from done'; sqlite3 db 'select count(*) from done'"
    ));
    assert_eq!((done.as_str(), outside.effects()), ("5\n5\n", (2, 2)));
}

#[test]
#[ignore = "nightly: starts a server for each user and version"]
fn the_sandbox_works_for_every_user_and_installation() {
    if !has_root() || !can_restore_dumps() || !programs(&CLIENT_PROGRAMS) {
        return;
    }
    let (outside, rehearsals) = (Outside::new(), Rehearsals::new());
    std::fs::create_dir(rehearsals.path("spare")).unwrap();
    let veritar = rehearsals.path("veritar");
    assert!(tool("cp").arg(veritar_path()).arg(&veritar).status().unwrap().success());
    for path in [rehearsals.folder.path(), &rehearsals.path("work"), &veritar] {
        allow_all(path);
    }

    for programs in all_versions() {
        let prefix = programs.parent().unwrap();
        // The parent of an installation outside the system becomes as private as a home directory.
        let make_private = match programs.starts_with("/usr") {
            true => "",
            false => {
                "mount -n --bind \"$prefix\" \"$spare\"; mount -n -t tmpfs -o mode=700,uid=65534 home \"${prefix%/*}\"
                 mkdir \"$prefix\"; mount -n --bind \"$spare\" \"$prefix\""
            }
        };
        let dump = outside.write_dump();
        let major = prefix.file_name().unwrap().to_str().unwrap();
        let content = std::fs::read_to_string(&dump).unwrap();
        std::fs::write(&dump, content.replacen("\n\n", &format!("\n-- Dumped from database version {major}.0\n"), 1))
            .unwrap();

        for user in
            ["", "--no-new-privs", "--bounding-set=-sys_admin,-net_admin", "--reuid=65534 --regid=65534 --clear-groups"]
        {
            if !super::has_user_namespaces_as(user) {
                continue;
            }
            let script = format!(
                "prefix=$1 spare=$2; shift 2; {make_private}
                 umask 077; exec setpriv {user} env PATH=\"$prefix/bin\" \"$@\""
            );
            let mut command = wrapper("unshare");
            command.args(["--mount", "sh", "-ec", &script, "sh"]).args([prefix, &rehearsals.path("spare"), &veritar]);
            command.args(rehearsals.command(&dump, &["--format", "json"]).get_args());
            let report = outside.assert_is_not_reached(command);
            assert!(report.archive["engine"].as_str().unwrap().contains(major), "{}", report.text);
            for client in CLIENTS {
                let mut command = wrapper("setpriv");
                command.args(user.split_whitespace()).arg(&veritar);
                command.args(rehearsals.command(outside.write_client_dump(client), &CLIENT_OPTIONS).get_args());
                outside.assert_is_not_reached(command);
            }
            assert_eq!(rehearsals.leftovers(), (0, 0), "{user}");
        }
    }
}
