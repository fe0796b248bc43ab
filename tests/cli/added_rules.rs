//! A rule file only adds checks, unless it says otherwise.

use std::path::PathBuf;

use support::random::Random;
use support::shell::Shell;
use support::{at, by_tier, corpus, passphrase};

const PRODUCTS: [&str; 6] = ["ucp", "dtr", "swarm", "postgres", "registry", "shop"];
const PROBES: [&str; 5] = ["json", "sql-dump", "sqlite", "text", "certificate"];

/// Returns a rule file that the archive with these `members` is likely to meet, and that has no weakening key.
fn random_rules(random: &mut Random, members: &[&str]) -> String {
    let path = |random: &mut Random| {
        let pattern = match members.get(random.below(members.len() + 1)) {
            Some(member) => member.trim_end_matches('/').to_owned(),
            None => "**".to_owned(),
        };
        serde_json::to_string(&pattern).unwrap()
    };
    let mut file = String::new();
    if random.below(2) == 0 {
        file += &format!("product = {:?}\n", PRODUCTS[random.below(PRODUCTS.len())]);
    }
    if random.below(3) == 0 {
        file += &format!("detect.any = [{}]\ndetect.priority = {}\n", path(random), random.below(200));
    }
    file += "[[entry]]\nid = \"any\"\npath = \"**\"\nwith-content = false\n";
    for number in 0..random.below(4) {
        file += &format!("[[entry]]\nid = \"rule-{number}\"\npath = {}\ncount.min = 0\n", path(random));
        if random.below(3) == 0 {
            file += &format!("probe = {:?}\n", PROBES[random.below(PROBES.len())]);
        }
    }
    file
}

fn corpus_archives() -> Vec<PathBuf> {
    let directories = ["bad", "odd", "kept"].map(|name| std::fs::read_dir(corpus().join(name)).unwrap());
    let mut paths: Vec<PathBuf> = directories.into_iter().flatten().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_none_or(|suffix| suffix != "expect"));
    paths.sort();
    paths
}

#[test]
fn no_random_rule_file_lets_a_failing_archive_pass() {
    let shell = Shell::new("");
    let mut random = Random::new(163);
    let mut compared = 0;
    for archive in corpus_archives() {
        let input = format!("'{}' --passphrase-file '{}'", archive.display(), passphrase());
        let (without, ..) = shell.run(&format!("veritar verify --allow-unknown {input}"));
        let (_, report, _) = shell.run(&format!("veritar verify {input}"));
        // A product that veritar declines is a reason to write a rule file.
        if without == 0 || report.contains("rules/declined") {
            continue;
        }
        let (_, names, _) = shell.run(&format!("veritar list --format names {input}"));
        let is_plain =
            |name: &&str| name.len() < 100 && !name.contains(['\\', '!', '[', '{', '*', '?']) && !name.contains("..");
        let members: Vec<&str> = names.lines().filter(is_plain).filter(|name| name.len() > 2).collect();

        for _ in 0..by_tier(2, 30) {
            let rules = random_rules(&mut random, &members);
            shell.write("site.toml", rules.as_bytes());
            let (with, out, error) = shell.run(&format!("veritar verify --rules site.toml {input}"));
            assert!(matches!(with, 1 | 3), "{input} exits with {with} for\n{rules}{out}{error}");
            compared += 1;
        }
    }
    assert!(compared > 100, "only {compared} cases");
}

#[test]
fn the_rules_of_a_product_are_only_left_out_on_request() {
    let shell = Shell::new("printf 'product = \"ucp\"\\n[[entry]]\\npath = \"**/ca.pem\"\\n' > site.toml");
    let without_key = at("bad/ucp-without-key.tar.gz");
    let exit = |options: &str| shell.run(&format!("veritar verify {without_key} {options}")).0;
    assert_eq!(exit("--rules site.toml"), 1);
    assert_eq!(exit("--rules site.toml --rules none"), 0);

    shell.ok(
        "mkdir other; seq 100 > other/ca.pem; tar -czf other.tgz other; veritar verify other.tgz --rules site.toml",
    );
}

#[test]
fn a_rule_file_keeps_every_rule_of_a_single_file() {
    let shell = Shell::new("printf '[[forbidden]]\\npath = \"x.lock\"\\n' > site.toml");
    for file in ["good/shop.sql.gz", "good/shop.db.gz"].map(at) {
        let strict = format!("veritar verify {file} --severity rule/not-encrypted=error");
        let exit = |options: &str| shell.run(&format!("{strict} {options}")).0;
        assert_eq!(exit(""), 1, "{file}");
        assert_eq!(exit("--rules site.toml"), 1, "{file}");
        assert_eq!(exit("--rules site.toml --rules none"), 0, "{file}");
    }
}

#[test]
fn a_required_file_needs_content() {
    let shell =
        Shell::new("mkdir -p site/cache; seq 99 > site/page; printf '[[entry]]\\npath = \"site/key\"\\n' > key.toml");
    let exit = |setup: &str, rules: &str| {
        shell.run(&format!("rm -f site/key; {setup}; tar -czf a.tgz site; veritar verify a.tgz --rules {rules}")).0
    };
    assert_eq!(exit("echo 1 > site/key", "key.toml"), 0);
    assert_eq!(exit("ln -s page site/key", "key.toml"), 0);
    assert_eq!(exit(": > site/key", "key.toml"), 1);
    assert_eq!(exit("ln -s /etc/key site/key", "key.toml"), 1);
    assert_eq!(exit(": > site/key; { cat key.toml; echo 'with-content = false'; } > marker.toml", "marker.toml"), 0);
    assert_eq!(exit("sed s/key/cache/ key.toml > cache.toml", "cache.toml"), 0);
}
