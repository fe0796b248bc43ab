//! Every key in the schema of rule files is applied by every command. A new key fails here until `rows.rs` has it.

mod rows;

use std::collections::BTreeSet;

use rows::{CONDITIONS, Condition, DESCRIPTIONS, Place};
use serde_json::Value;
use support::program;
use support::shell::Shell;

use super::with_corpus;

/// Every kind of rule has some of these keys. They are tried on the first row of that kind.
const SHARED_KEYS: [&str; 5] = ["id", "when", "severity", "why", "fix"];

/// A row changes the directory `d`, or replaces `pack`.
const FUNCTIONS: &str = r#"
    mkdir d good bad; seq 9000 > d/data; echo secret > passphrase; today=site-$(date +%F).tar
    pack() { tar -C d -c $(ls d); }
    pair() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $1.key -out $1.crt -subj /CN=ca 2> log; }
"#;

fn schema_keys(table: &Value, prefix: &str, keys: &mut BTreeSet<String>) {
    for (name, value) in table["properties"].as_object().into_iter().flatten() {
        let table = value.get("items").unwrap_or(value);
        if table.get("properties").is_some() {
            schema_keys(table, &format!("{prefix}{name}."), keys);
        } else {
            keys.insert(format!("{prefix}{name}"));
        }
    }
}

fn all_keys() -> BTreeSet<String> {
    let mut keys = BTreeSet::new();
    schema_keys(&serde_json::from_str(include_str!("../../../../rules/schema.json")).unwrap(), "", &mut keys);
    keys
}

impl Condition {
    /// Returns the table of its first key, such as `entry`.
    fn table(&self) -> &'static str {
        self.keys[0].rsplit_once('.').map_or("", |(table, _)| table)
    }

    /// Writes the rule file, and a series in each of `good` and `bad`. Both begin with a good backup.
    fn prepare(&self, is_beside: bool) -> Shell {
        let Self { good, bad, .. } = self;
        let shell = with_corpus(&if is_beside {
            format!(
                "{FUNCTIONS} pack | tee good/$today > bad/$today; rm d/data; {good}; cp -p d/* good; {bad}; cp -pr d/. bad"
            )
        } else {
            let yesterday = "site-$(date -d yesterday +%F).tar";
            format!(
                "{FUNCTIONS} {good}; pack | tee good/$today good/{yesterday} > bad/{yesterday}; {bad}; pack > bad/$today"
            )
        });
        shell.write("site.toml", format!("{}\n{}", self.rule, if is_beside { "beside = true" } else { "" }).as_bytes());
        shell
    }

    fn assert_applied(&self, is_beside: bool) {
        let shell = self.prepare(is_beside);
        let newest = "$site/site-$(date +%F).tar";
        let backup = "backup command --name site --to to-$site --compress none --unencrypted";
        let mut commands = vec![
            format!("verify {newest} $(ls $site/site-*.tar | head -n -1 | sed s/^/--previous=/)"),
            "verify $site".to_owned(),
            "audit $site".to_owned(),
            "audit $site --results results".to_owned(),
            "audit $site --results results".to_owned(),
        ];
        if self.place != Place::StoredArchive {
            let first = format!("veritar {backup} -- cat good/site-$(date +%F).tar");
            shell.ok(&format!("for site in good bad; do mkdir to-$site; {first}; done"));
            shell.ok("for site in good bad; do find $site -type f ! -name 'site-*' -exec cp -p {} to-$site ';'; done");
            commands.push(format!("{backup} -- cat {newest}"));
        }

        for command in commands {
            let (command, operands) = command.split_at(command.find(" -- ").unwrap_or(command.len()));
            let options = self.options;
            let run =
                |site| shell.run(&format!("site={site}; veritar {command} --rules site.toml {options}{operands} 2>&1"));
            let context = format!("{:?}, beside: {is_beside}, {command}", self.keys);
            let (code, report, _) = run("good");
            assert!(code == 0 && !report.contains(self.code), "{context}\n{report}");
            let (code, report, _) = run("bad");
            assert!(code == 1 && report.contains(self.code), "{context}: {code}\n{report}");
        }
    }
}

/// Tries a quarter of the rows, so that the four tests run in parallel.
fn assert_rows_applied(quarter: usize) {
    if !program("openssl") || !program("gpg") || !program("zstd") {
        return;
    }
    for row in CONDITIONS.iter().skip(quarter).step_by(4) {
        row.assert_applied(false);
        if row.place == Place::MemberOrSidecar {
            row.assert_applied(true);
        }
    }
}

#[test]
fn conditions_apply_in_all_commands_1() {
    assert_rows_applied(0);
}

#[test]
fn conditions_apply_in_all_commands_2() {
    assert_rows_applied(1);
}

#[test]
fn conditions_apply_in_all_commands_3() {
    assert_rows_applied(2);
}

#[test]
fn conditions_apply_in_all_commands_4() {
    assert_rows_applied(3);
}

#[test]
fn the_shared_keys_apply_to_every_kind_of_rule() {
    if !program("openssl") || !program("zstd") {
        return;
    }
    let keys = all_keys();
    for table in keys.iter().filter_map(|key| key.strip_suffix(".fix")) {
        let row = CONDITIONS.iter().find(|row| row.table() == table).unwrap_or_else(|| panic!("no row for {table}"));
        let shell = row.prepare(false);
        let verify = |settings: &str| {
            let capture = "[[capture]]\nfile-name = '^(?<name>[a-z]+)'";
            shell.write("site.toml", format!("{}\n{settings}\n{capture}", row.rule).as_bytes());
            shell.run(&format!(
                "veritar verify bad/site-$(date +%F).tar --rules site.toml --format json {}",
                row.options
            ))
        };

        let id = if keys.contains(&format!("{table}.id")) { "id = 'ours'" } else { "" };
        let (code, report, _) = verify(&format!("{id}\nwhy = 'Our reason.'\nfix = 'Our remedy.'"));
        assert!(code == 1 && report.contains("Our reason.") && report.contains("Our remedy."), "{table}: {report}");
        assert!(id.is_empty() || report.contains("site#ours"), "{table}: {report}");
        let (code, report, _) = verify("severity = 'warning'");
        assert!(code == 0 && report.contains(row.code), "{table}: {report}");
        if keys.contains(&format!("{table}.when")) {
            assert_eq!((verify("when.name = '=site'").0, verify("when.name = '=other'").0), (1, 0), "{table}");
        }
    }
}

#[test]
fn the_other_keys_change_the_report() {
    for row in DESCRIPTIONS {
        let shell = with_corpus(&format!("{FUNCTIONS} {}; pack > a.tar; mkdir rules", row.setup));
        let run = |rule: &str| {
            shell.write("rules/site.toml", rule.as_bytes());
            let (_, out, error) = shell.run(&format!("veritar {}", row.command));
            out + &error
        };
        assert!(run(row.rule).contains(row.expected), "{}: {}", row.key, run(row.rule));

        // The line with the key has a comment.
        let others: Vec<&str> = row.rule.lines().filter(|line| !line.ends_with(" #")).collect();
        assert!(!run(&others.join("\n")).contains(row.expected), "{} makes no difference", row.key);
    }
}

#[test]
fn every_key_has_a_row_and_is_in_the_manual() {
    let with_row: BTreeSet<&str> =
        CONDITIONS.iter().flat_map(|row| row.keys).copied().chain(DESCRIPTIONS.iter().map(|row| row.key)).collect();
    let manual = include_str!("../../../../docs/reference/rules.md");
    let keys = all_keys();
    for key in &keys {
        let (table, name) = key.rsplit_once('.').unwrap_or(("", key));
        let is_shared = SHARED_KEYS.contains(&name) && keys.contains(&format!("{table}.fix"));
        assert!(is_shared || with_row.contains(key.as_str()), "{key} has no row");
        assert!(
            manual.contains(&format!("`{name}`")) || manual.contains(&format!(".{name}`")),
            "{key} is not in the manual"
        );
    }
}
