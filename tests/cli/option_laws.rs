//! Two laws hold for all options of `verify` and `audit`: asking for more never checks less, and what was not checked
//! is said.

use std::collections::BTreeSet;

use serde_json::Value;
use support::random::Random;
use support::shell::Shell;
use support::{at, by_tier, program};

/// Each stricter option, with a mild value and with one that no backup of this test can meet.
const STRICTER: [(&str, &str, &str); 19] = [
    ("all-series", "", ""),
    ("certificate", "signer.pgp", "signer.pgp"),
    ("checksums", "sums", "other-sums"),
    ("digest", WRONG_DIGEST, WRONG_DIGEST),
    ("fail-on", "warning", "warning"),
    ("max-age", "400w", "1s"),
    ("max-distance", "1h", "1s"),
    ("max-rehearsal-age", "1h --rehearsals rehearsal.json", "1s --rehearsals rehearsal.json"),
    ("parts", "swarm", "swarm"),
    ("previous", "previous.tar.gz", "locked.tar.gpg"),
    ("rehearsals", "rehearsal.json", "rehearsal.json"),
    ("require", "orders", "absent"),
    ("rules", "auto --rules age.toml", "absent.toml"),
    ("rules", "auto --rules tidy.toml", "auto --rules absent.toml"),
    ("rules-path", "mild", "strict"),
    ("severity", "entry/unsafe-path=error", "entry/unsafe-path=error"),
    ("sign-key", "sign.key", "sign.key"),
    ("target-version", "ucp=3.4.5", "ucp=3.4.5"),
    ("watch-item", "data/orders", "absent"),
];
const WRONG_DIGEST: &str = "md5:00000000000000000000000000000000";

/// These can accept more, or choose what is checked.
const WEAKER: &str = "accept-loss allow-unauthenticated allow-unknown at before cluster config exclude-path full group \
    ignore-cluster ignore-series incremental inside limit merge merge-timeout not-cluster openssl-enc partition \
    passphrase-command passphrase-credential passphrase-fd passphrase-file print-config secret-key series skip-content \
    unlock-key-file";

/// These change no verdict.
const NEUTRAL: [(&str, &str); 10] = [
    ("archive-hash", "none"),
    ("color", "never"),
    ("format", "junit"),
    ("hash", "blake3"),
    ("no-steps", ""),
    ("progress", "never"),
    ("quiet", ""),
    ("results", "results"),
    ("threads", "3"),
    ("verbose", ""),
];

/// Each shelf has four nights. All archives but the newest have an absolute path, which is a harmless warning.
const SETUP: &str = r#"
    shelf() {
        rm -rf data; mkdir data $1; seq 9000 > data/orders; cp $DUMP data; touch data/core
        pack() { tar -Pczf $1/shop-$(date -d "$2 days ago" +%F).tar.gz --mtime "$2 days ago" data $3; }
        for ago in 4 3 2; do pack $1 $ago $PWD/data/core; done
        rm data/core; eval "$2"; pack $1 1 $3
    }
    shelf healthy : $PWD/data/orders; shelf lost 'rm data/*.gz'; shelf shrunk 'rm data/orders'; shelf cut 'truncate -s 99 data/*.gz'
    cp $(ls healthy/* | sed -n 1p) previous.tar.gz; sha256sum */*.tar.gz > sums; sha256sum sums > other-sums

    printf 'archive.entries.min = 1\narchive.max-age.limit = "30h"' > age.toml
    printf '[[forbidden]]\npath = "data/core"' > tidy.toml; printf '[[entry]]\npath = "absent"' > absent.toml
    mkdir mild strict; echo 'detect.any = ["data/**"]' | tee mild/a.toml > strict/a.toml
    cat tidy.toml >> mild/a.toml; cat absent.toml >> strict/a.toml

    gpg -q --batch --passphrase '' --quick-generate-key signer@example.org future-default default never
    gpg --export > signer.pgp; gpg -e -r signer -o locked.tar.gpg previous.tar.gz; gpgconf --kill gpg-agent
    openssl genpkey -algorithm ed25519 -out sign.key
    tar -cf other.tar mild; veritar rehearse other.tar --format json > rehearsal.json
"#;

fn shelves() -> Option<Shell> {
    (program("gpg") && program("openssl")).then(|| Shell::new(&format!("DUMP={}{SETUP}", at("good/shop.sql.gz"))))
}

fn options_of(command: &str) -> BTreeSet<String> {
    let program = veritar::cli::command();
    let options = program.find_subcommand(command).unwrap().get_arguments().filter(|option| !option.is_hide_set());
    options.filter_map(|option| option.get_long().map(str::to_owned)).collect()
}

fn command_line(command: &str, shelf: &str) -> String {
    match command {
        "verify" => format!("veritar verify --allow-unknown $(ls {shelf}/* | tail -1)"),
        _ => format!("veritar audit {shelf}"),
    }
}

/// Returns the exit code, the codes of all errors and warnings, and standard error.
fn result(shell: &Shell, line: &str) -> (i32, BTreeSet<String>, String) {
    let (exit, _, errors) = shell.run(&format!("rm -f out.json; {line} --report json=out.json"));
    assert_ne!(exit, 2, "{line}: {errors}");
    let report: Value = serde_json::from_slice(&shell.read("out.json")).unwrap();
    let subjects = ["archives", "series"].into_iter().filter_map(|field| report[field].as_array()).flatten();
    let findings = subjects.flat_map(|subject| subject["findings"].as_array().unwrap());
    let problems = findings.filter(|finding| finding["severity"] != "info");
    (exit, problems.map(|finding| finding["code"].as_str().unwrap().to_owned()).collect(), errors)
}

#[test]
fn every_option_has_a_class() {
    let used_by_all_runs = ["help", "version", "report"];
    let classes = [&STRICTER.map(|(name, ..)| name)[..], &NEUTRAL.map(|(name, _)| name), &used_by_all_runs].concat();
    let classed: BTreeSet<String> = classes.into_iter().chain(WEAKER.split(' ')).map(str::to_owned).collect();
    let differences = &classed ^ &(&options_of("verify") | &options_of("audit"));
    assert!(differences.is_empty(), "class each as stricter, weaker or neutral: {differences:?}");
}

#[test]
fn asking_for_more_never_checks_less() {
    let Some(shell) = shelves() else { return };
    for seed in 0..by_tier(8, 300) {
        let mut random = Random::new(seed);
        let command = ["audit", "audit", "verify"][random.below(3)];
        let mut line = command_line(command, ["healthy", "lost", "shrunk", "cut"][random.below(4)]);
        let (mut unused, mut before) = (options_of(command), result(&shell, &line));

        let (name, value) = NEUTRAL[random.below(NEUTRAL.len())];
        if unused.remove(name) {
            line += &format!(" --{name} {value}");
            assert_eq!(result(&shell, &line), before, "{line}");
        }
        for _ in 0..4 {
            let (name, value, _) = STRICTER[random.below(STRICTER.len())];
            if !unused.remove(name) {
                continue;
            }
            line += &format!(" --{name} {value}");
            let after = result(&shell, &line);
            assert!(before.0 == 0 || after.0 != 0, "{line}");
            // That no rules match is no longer true once a rule file applies. It is a problem with `--parts`, but
            // only a note once the archives count as a series again.
            if name.starts_with("rules") || name == "all-series" {
                before.1.remove("rules/none-fit");
            }
            // These make the newest archive unusable, which replaces the findings about its size.
            let changes_condition = ["certificate", "digest", "checksums"].contains(&name);
            assert!(changes_condition || before.1.is_subset(&after.1), "{line}: {before:?} {after:?}");
            before = after;
        }
    }
}

#[test]
fn a_demand_that_is_not_met_is_said() {
    let Some(shell) = shelves() else { return };
    shell.ok("veritar audit healthy --format json > report.json");
    for (command, shelf) in [("verify", "healthy"), ("audit", "healthy"), ("audit", "report.json")] {
        let (line, options) = (command_line(command, shelf), options_of(command));
        let plain = result(&shell, &line);
        assert_eq!(plain.0, 0, "{line}");
        // All series count anyway without a cluster, and a report cannot be signed.
        let applies =
            |name: &str| options.contains(name) && name != "all-series" && (name, shelf) != ("sign-key", "report.json");
        for (name, _, value) in STRICTER.into_iter().filter(|(name, ..)| applies(name)) {
            assert_ne!(result(&shell, &format!("{line} --{name} {value}")), plain, "{line} --{name}");
        }
    }
    let locked = result(&shell, &format!("{} --previous locked.tar.gpg", command_line("verify", "healthy")));
    assert!(locked.0 == 3 && locked.1.contains("loss/not-compared"), "{locked:?}");
    assert_eq!(result(&shell, &format!("VERITAR_WATCH_ITEM=absent {}", command_line("verify", "healthy"))).2, "");
}
