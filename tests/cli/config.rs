//! Settings from configuration files, environment variables and options: precedence, errors, and fixed severities.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use support::launch::{run, veritar};
use support::{ENCRYPTED_UCP, at, by_tier, scratch};
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Limits};
use veritar_rule::find_built_in;
use veritar_verify::SeverityOverrides;

/// A current directory and a configuration directory of the user, each with an optional `veritar.toml`.
struct ConfigDirs {
    current: tempfile::TempDir,
    user: tempfile::TempDir,
}

impl ConfigDirs {
    fn new() -> Self {
        Self { current: scratch(), user: scratch() }
    }

    fn with_current(self, text: &str) -> Self {
        std::fs::write(self.current.path().join("veritar.toml"), text).unwrap();
        self
    }

    fn with_user(self, text: &str) -> Self {
        std::fs::create_dir_all(self.user.path().join("veritar")).unwrap();
        std::fs::write(self.user.path().join("veritar/veritar.toml"), text).unwrap();
        self
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = veritar();
        command.args(arguments).current_dir(self.current.path()).env("XDG_CONFIG_HOME", self.user.path());
        if self.current.path().join("veritar.toml").exists() {
            command.env("VERITAR_CONFIG", "veritar.toml");
        }
        command
    }

    fn run(&self, arguments: &[&str]) -> (i32, String, String) {
        self.run_with(arguments, &[])
    }

    fn run_with(&self, arguments: &[&str], variables: &[(&str, &str)]) -> (i32, String, String) {
        let output = self.command(arguments).envs(variables.iter().copied()).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
    }
}

/// An archive that passes with a warning, and the code of the warning.
fn warning_archive() -> (String, &'static str) {
    (at("good/ucp-mke-3.4.5.tar"), "rule/not-encrypted")
}

#[test]
fn options_override_the_environment_which_overrides_files() {
    let (archive, code) = warning_archive();
    let dirs = ConfigDirs::new();
    let verify = ["verify", archive.as_str()];
    let (exit, out, _) = dirs.run(&verify);
    assert!(exit == 0 && out.contains(&format!("warning[{code}]")), "{exit} {out}");

    // fail-on, in ascending precedence.
    let dirs = dirs.with_user("fail-on = \"warning\"\n");
    assert_eq!(dirs.run(&verify).0, 1, "the user's file");
    let dirs = dirs.with_current("fail-on = \"error\"\n");
    assert_eq!(dirs.run(&verify).0, 0, "the named file");
    assert_eq!(dirs.run_with(&verify, &[("VERITAR_FAIL_ON", "warning")]).0, 1, "the environment");
    let with_option = [&verify[..], &["--fail-on", "error"]].concat();
    let (exit, _, error) = dirs.run_with(&with_option, &[("VERITAR_FAIL_ON", "warning")]);
    assert_eq!((exit, &*error), (0, ""), "the option");

    // Severities are overridden separately for each code.
    let dirs = ConfigDirs::new().with_user(&format!("[severity]\n\"{code}\" = \"error\"\n"));
    assert_eq!(dirs.run(&verify).0, 1);
    let dirs = dirs.with_current("[severity]\n\"entry/time\" = \"error\"\n");
    assert_eq!(dirs.run(&verify).0, 1, "only another code is set in the current directory");
    let dirs = dirs.with_current(&format!("[severity]\n\"{code}\" = \"info\"\n"));
    let (exit, out, _) = dirs.run(&verify);
    assert!(exit == 0 && !out.contains(&format!("warning[{code}]")), "{out}");
    assert!(out.contains(&format!("relaxed   {code} lowered to info")), "{out}");
    let set = format!("{code}=error");
    let (exit, _, error) = dirs.run_with(&verify, &[("VERITAR_SEVERITY", &set)]);
    assert_eq!((exit, &*error), (1, ""));
    let lower = format!("entry/time=info, {code}=warning");
    assert_eq!(dirs.run_with(&verify, &[("VERITAR_SEVERITY", &lower)]).0, 0);
    let with_option = [&verify[..], &["--severity", &set]].concat();
    assert_eq!(dirs.run_with(&with_option, &[("VERITAR_SEVERITY", &lower)]).0, 1);
}

/// The timer must pass archives of unknown products, and still judge the others by the rules that the machine's
/// configuration names.
#[test]
fn the_packaged_timer_uses_the_configured_rules() {
    let unit = std::fs::read_to_string(support::root().join("packaging/systemd/veritar-verify@.service")).unwrap();
    let command = unit.lines().find_map(|line| line.strip_prefix("ExecStart=/usr/bin/veritar ")).unwrap();
    let verify = |dirs: &ConfigDirs, archive: &str| {
        dirs.run(&command.split(' ').map(|word| if word == "%f" { archive } else { word }).collect::<Vec<_>>())
    };
    let (known, unknown) = (at("good/ucp-mke-3.4.5.tar"), at("bad/unknown-layout.tar"));
    let dirs = ConfigDirs::new();
    assert_eq!((verify(&dirs, &known).0, verify(&dirs, &unknown).0, dirs.run(&["verify", &unknown]).0), (0, 0, 3));
    let rules = rules_with(dirs.user.path(), "max-age = \"26h\"");
    let dirs = dirs.with_user(&format!("rules = [\"{rules}\"]\n"));
    let (code, out, _) = verify(&dirs, &known);
    assert!(code == 1 && out.contains("rule/too-old"), "{out}");
}

#[test]
fn a_raised_severity_relaxes_nothing() {
    let (archive, code) = warning_archive();
    let dirs = ConfigDirs::new().with_current(&format!("[severity]\n\"{code}\" = \"error\"\n"));
    let (exit, out, error) = dirs.run(&["verify", &archive]);
    assert!(exit == 1 && out.contains(&format!("error[{code}]")) && error.is_empty(), "{out}{error}");
    assert!(!out.contains("relaxed"), "{out}");
    // Only `verify` uses severities.
    let dirs = dirs.with_current(&format!("[severity]\n\"{code}\" = \"info\"\n"));
    assert_eq!(dirs.run(&["list", &archive]).2, "");
}

#[test]
fn severity_of_damage_cannot_be_lowered() {
    for (archive, code) in [
        ("bad/gzip-checksum.tar.gz", "gzip/checksum"),
        ("bad/ucp-cut-between-members.tar.gz", "tar/truncated"),
        ("bad/empty.tar", "source/empty"),
        ("bad/gpg-flipped-middle.tar.gpg", "openpgp/integrity"),
        ("bad/unknown-layout.tar", "rules/none-fit"),
    ] {
        let known = code::find(code).unwrap_or_else(|| panic!("{code}"));
        assert!(known.is_fixed());
        let (exit, out, error) = run(&["verify", &at(archive), "--severity", &format!("{code}=info")]);
        assert!(exit == 2 && out.is_empty() && error.contains("cannot be lowered"), "{code}: {error}");
        let dirs = ConfigDirs::new().with_current(&format!("[severity]\n\"{code}\" = \"warning\"\n"));
        let (exit, _, error) = dirs.run(&["verify", &at(archive)]);
        assert!(exit == 2 && error.contains("cannot be lowered"), "{code}: {error}");
    }
    // The severity of a missing required member can be lowered.
    let missing = ["verify", &at("bad/ucp-without-key.tar.gz"), "--severity", "rule/missing=warning"];
    let (exit, out, _) = run(&missing);
    assert!(out.contains("warning[rule/missing]"), "{exit} {out}");
}

#[test]
fn lowered_severities_do_not_pass_damaged_archives() {
    // All severities lowered as far as allowed.
    let lowest: Vec<String> = code::ALL
        .iter()
        .filter(|code| SeverityOverrides::default().set(code, Severity::Info).is_ok())
        .flat_map(|code| ["--severity".to_owned(), format!("{}=info", code.id)])
        .collect();
    assert!(lowest.len() > 100);
    let mut checked = 0;
    let entries = std::fs::read_dir(support::corpus().join("bad")).unwrap();
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    // Most archives have a file with the expectation after them.
    for path in paths.into_iter().step_by(by_tier(17, 1)) {
        if path.extension().is_some_and(|extension| extension == "expect") {
            continue;
        }
        let outcome = support::verify_file(&path, 1);
        let fixed = |finding: &Finding| finding.severity == Severity::Error && finding.code.is_fixed();
        if outcome.findings.iter().any(fixed) {
            let mut command = veritar();
            let file = support::passphrase();
            command.args(["verify", path.to_str().unwrap(), "--passphrase-file", &file]).args(&lowest);
            let exit = command.output().unwrap().status.code();
            assert!(matches!(exit, Some(1 | 3)), "{}: {exit:?}", path.display());
            checked += 1;
        }
    }
    assert!(checked > by_tier(3, 60), "only {checked} damaged archives");
}

#[test]
fn errors_in_severities_suggest_corrections() {
    let archive = at("good/ucp-mke-3.4.5.tar");
    for (value, expected) in [
        ("certificate=info", "unknown finding code"),
        ("entry/tme=info", "did you mean"),
        ("entry/time", "--severity takes CODE=error"),
        ("entry/time=fatal", "--severity takes CODE=error"),
    ] {
        let (exit, _, error) = run(&["verify", &archive, "--severity", value]);
        assert!(exit == 2 && error.contains(expected), "{value}: {error}");
    }
}

#[test]
fn all_errors_of_a_file_are_reported_with_their_lines() {
    let text = "fail-un = \"error\"\nhash = \"md5\"\nthreads = 0\nrules = 7\n[severity]\n\"entry/tme\" = \"info\"\n\
                \"entry/time\" = \"loud\"\n\"tar/truncated\" = \"info\"\n[limits]\nlayer = 4\nratio = \"many\"\n";
    let dirs = ConfigDirs::new().with_current(text);
    let (exit, out, error) = dirs.run(&["verify", &at("good/ucp-mke-3.4.5.tar")]);
    assert_eq!((exit, &*out), (2, ""));
    for expected in [
        "the configuration has no key `fail-un`",
        "did you mean `fail-on`?",
        "`hash` takes sha256",
        "`threads` takes a number from 1 to 1024",
        "`rules` must be a string or a list of strings, not 7",
        "unknown finding code `entry/tme`",
        "did you mean `entry/time`?",
        "a severity is error, warning or info, not `loud`",
        "tar/truncated cannot be lowered",
        "unknown limit `layer`",
        "did you mean `layers`?",
        "`ratio` takes a number",
        "veritar.toml:10:1",
    ] {
        assert!(error.contains(expected), "{expected} is not in\n{error}");
    }
    // Keys that the command does not use are checked, too.
    assert_eq!(dirs.run(&["list", &at("good/ucp-mke-3.4.5.tar")]).0, 2);
    let (exit, _, error) = ConfigDirs::new().with_current("rules = [\n").run(&["config", "show"]);
    assert!(exit == 2 && error.contains("veritar.toml:"), "{error}");
    // A missing file is no error, but a directory is.
    let dirs = ConfigDirs::new();
    std::fs::create_dir(dirs.current.path().join("veritar.toml")).unwrap();
    let (exit, _, error) = dirs.run(&["config", "show"]);
    assert!(exit == 2 && error.contains("not a regular file"), "{error}");
}

#[test]
fn files_set_limits_threads_hashes_rules_and_secrets() {
    let archive = at(ENCRYPTED_UCP);
    let dirs = ConfigDirs::new();
    std::fs::copy(at("passphrase"), dirs.current.path().join("phrase")).unwrap();
    // Paths are relative to the file that contains them.
    let dirs =
        dirs.with_current("passphrase-file = \"phrase\"\nhash = \"blake3\"\nthreads = 1\n[limits]\nlayers = 3\n");
    let (exit, out, _) = dirs.run(&["verify", &archive, "--format", "json"]);
    let report: Value = serde_json::from_str(&out).unwrap();
    assert_eq!((exit, &report["verdict"]), (0, &"pass".into()));
    assert!(report["archives"][0]["digests"]["blake3"].is_string(), "{report}");
    assert!(report["archives"][0]["digests"]["sha256"].is_null());
    assert_eq!(dirs.run(&["list", &archive]).0, 0, "list uses the passphrase file, too");

    let wrapped = at("good/ucp-mke-3.4.5.tar.gz.pgp");
    let dirs = dirs.with_user("[limits]\nlayers = 1\nratio = \"2K\"\n");
    assert_eq!(dirs.run(&["verify", &wrapped]).0, 0, "the file in the current directory has precedence");
    assert_eq!(dirs.run_with(&["verify", &wrapped], &[("VERITAR_LIMIT", "layers=1")]).0, 3);
    assert_eq!(dirs.run_with(&["verify", &wrapped, "--limit", "layers=2"], &[("VERITAR_LIMIT", "layers=1")]).0, 0);

    let dirs = ConfigDirs::new().with_current("rules = [\"swarm\"]\n");
    let plain = at("good/ucp-mke-3.4.5.tar");
    assert_eq!(dirs.run(&["verify", &plain]).0, 1, "the rule set of another product is applied");
    assert_eq!(dirs.run(&["verify", &plain, "--rules", "auto"]).0, 0);
    let dirs = ConfigDirs::new();
    std::fs::write(dirs.user.path().join("mine.toml"), find_built_in("ucp-3.2").unwrap().text()).unwrap();
    let dirs = dirs.with_user("rules = \"../mine.toml\"\n");
    assert_eq!(dirs.run(&["verify", &plain]).0, 0);
}

#[test]
fn unlock_keys_are_read_before_the_archive() {
    let dirs = ConfigDirs::new();
    let archive = at("kept/swarm-20.10.24-autolock.tgz");
    let file = dirs.current.path().join("key");
    for (content, expected) in [(None, "failed to read unlock key file"), (Some("\n"), "is empty")] {
        if let Some(text) = content {
            std::fs::write(&file, text).unwrap();
        }
        for arguments in [&["verify", &archive, "--unlock-key-file", "key"][..], &["verify", &archive]] {
            let config = if arguments.len() > 2 { "" } else { "unlock-key-file = \"key\"\n" };
            std::fs::write(dirs.current.path().join("veritar.toml"), config).unwrap();
            let (exit, out, error) = dirs.run(arguments);
            assert!(exit == 2 && out.is_empty() && error.contains(expected), "{error}");
        }
    }
}

#[test]
fn config_show_prints_each_value_with_its_origin() {
    let dirs = ConfigDirs::new()
        .with_user("hash = \"none\"\nunlock-key-file = [\"a b\", \"c\"]\n[severity]\n\"entry/time\" = \"info\"\n")
        .with_current("hash = \"blake3\"\n[limits]\nlayers = 2\n");
    let variables =
        [("VERITAR_THREADS", "3"), ("VERITAR_LIMIT", "ratio=1K"), ("VERITAR_SEVERITY", "entry/set-id=error")];
    let (exit, out, error) = dirs.run_with(&["config", "show"], &variables);
    assert_eq!((exit, &*error), (0, ""));
    let line =
        |start: &str| out.lines().find(|line| line.starts_with(start)).unwrap_or_else(|| panic!("{start}: {out}"));
    for (start, origin) in [
        ("fail-on = \"error\"", "# default"),
        ("hash = \"blake3\"", "# veritar.toml"),
        ("archive-hash = \"blake3\"", "# default: same as hash"),
        ("rules = [\"auto\"]", "# default"),
        ("threads = 3", "# environment VERITAR_THREADS"),
        ("\"entry/time\" = \"info\"", "veritar/veritar.toml"),
        ("\"entry/set-id\" = \"error\"", "# environment VERITAR_SEVERITY"),
        ("layers = 2", "# veritar.toml"),
        ("ratio = 1024", "# environment VERITAR_LIMIT"),
        ("nested-archives = 4", "# default"),
    ] {
        assert!(line(start).ends_with(origin), "{}", line(start));
    }
    assert!(line("unlock-key-file").contains("/veritar/a b\", \""), "{}", line("unlock-key-file"));
    for (name, ..) in Limits::ALL {
        assert!(out.contains(&format!("\n{name} = ")), "{name} is not shown");
    }
    // The output is itself a valid configuration with the same values.
    let again = ConfigDirs::new().with_current(&out).run(&["config", "show"]);
    let values =
        |text: &str| text.lines().map(|line| line.split('#').next().unwrap().trim().to_owned()).collect::<Vec<_>>();
    assert_eq!((again.0, values(&again.1)), (0, values(&out)), "{}", again.2);
}

#[test]
fn help_names_every_key_and_its_variable() {
    let (_, out, _) = ConfigDirs::new().run(&["config", "show"]);
    let help = run(&["verify", "--help"]).1 + &run(&["backup", "swarm", "--help"]).1;
    let keys: Vec<&str> = out
        .lines()
        .take_while(|line| *line != "[severity]")
        .filter_map(|line| line.split_once(" = "))
        .map(|(key, _)| key)
        .filter(|key| !key.starts_with('#'))
        .collect();
    assert!(keys.len() >= 5, "{keys:?}");
    for key in keys {
        let variable = format!("VERITAR_{}", key.replace('-', "_").to_uppercase());
        assert!(help.contains(&format!("--{key} ")) && help.contains(&variable), "{key}, {variable}");
    }
    for variable in ["VERITAR_SEVERITY", "VERITAR_LIMIT"] {
        assert!(help.contains(variable), "{variable}");
    }
}

#[test]
fn restore_time_is_a_date_or_a_time() {
    let archive = at("good/ucp-mke-3.4.5.tar");
    // The certificates of the archive are valid from November 2026.
    for good in ["2026-12-01", "2026-12-01T08:00:00Z", "2026-12-01T08:00:00+02:00"] {
        assert_eq!(run(&["verify", &archive, "--at", good]).0, 0, "{good}");
    }
    for wrong in ["tomorrow", "2026-02-30", "03/01/2026", "", "1772352000"] {
        let (exit, _, error) = run(&["verify", &archive, "--at", wrong]);
        assert!(exit == 2 && error.contains("give a time such as"), "{wrong}: {error}");
    }
}

#[test]
fn age_is_relative_to_the_restore_time() {
    let folder = scratch();
    let rules = rules_with(folder.path(), "max-age = \"26h\"");
    // The newest member is from 2021-09-13 16:11:50 UTC.
    let archive = at("good/ucp-mke-3.4.5.tar");
    // The certificates were not valid yet at these times; that is not tested here.
    let ignore_certificates = ["--severity", "certificate/not-yet-valid=info"];
    let verify =
        |day: &str| run(&[&["verify", &archive, "--rules", &rules, "--at", day][..], &ignore_certificates].concat());
    for (day, expected) in [
        ("2021-09-14", 0),
        ("2021-09-14T18:11:50Z", 0),
        ("2021-09-14T20:11:50+02:00", 0),
        ("2021-09-14T18:11:51Z", 1),
        ("2021-09-15", 1),
    ] {
        let (exit, out, _) = verify(day);
        assert_eq!((exit, out.contains("rule/too-old")), (expected, expected == 1), "{day}: {out}");
    }
    assert_eq!(run(&["verify", &archive, "--rules", &rules]).0, 1, "without --at, the age is relative to now");
}

/// Writes the rule set `ucp-3.2` with one more setting in its `[archive]` table, and returns the path.
fn rules_with(folder: &Path, setting: &str) -> String {
    let text = find_built_in("ucp-3.2").unwrap().text();
    let text = text.replacen("[archive]\n", &format!("[archive]\n{setting}\n"), 1);
    assert!(text.contains(setting));
    let path = folder.join("rules.toml");
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
fn previous_backup_is_an_archive_or_a_json_report() {
    let folder = scratch();
    let rules = rules_with(folder.path(), "min-size-ratio = 0.5");
    let file = |name: &str| folder.path().join(name).to_str().unwrap().to_owned();
    let archive = at("good/ucp-mke-3.4.5.tar");
    let bytes = std::fs::metadata(&archive).unwrap().len();
    std::fs::write(file("large.tar"), vec![0; usize::try_from(bytes * 3).unwrap()]).unwrap();
    let verify = |previous: &str| run(&["verify", &archive, "--rules", &rules, "--previous", previous]);
    assert_eq!(verify(&archive).0, 0, "as large as before");
    let (exit, out, _) = verify(&file("large.tar"));
    assert!(exit == 1 && out.contains("rule/shrunk"), "{out}");
    // JSON reports about these two archives.
    assert_eq!(run(&["verify", &archive, "--report", &format!("json={}", file("same.json"))]).0, 0);
    run(&["verify", &file("large.tar"), "--report", &format!("json={}", file("large.json"))]);
    assert_eq!(verify(&file("same.json")).0, 0);
    assert!(verify(&file("large.json")).1.contains("rule/shrunk"));
    // JSON without a size is refused; a file that only begins like JSON counts as an archive.
    std::fs::write(file("other.json"), "{\"schema\": 1, \"archives\": []}").unwrap();
    let (exit, _, error) = verify(&file("other.json"));
    assert!(exit == 2 && error.contains("not a veritar report"), "{error}");
    std::fs::write(file("brace.tar"), "{".repeat(usize::try_from(bytes * 3).unwrap())).unwrap();
    assert!(verify(&file("brace.tar")).1.contains("rule/shrunk"));
    for wrong in [&file("nothing"), "/dev/null"] {
        let (exit, _, error) = verify(wrong);
        assert!(exit == 2 && error.contains("--previous"), "{wrong}: {error}");
    }
}

/// A rule file that accepts nearly everything.
const LAX: &str = "schema = 1\nid = \"ucp-3.2\"\ntitle = \"Lax\"\nproduct = \"ucp\"\n[[entry]]\nid = \"any\"\npath = \"**\"\nwhy = \"any\"\n";

#[test]
fn a_file_in_the_current_directory_decides_nothing() {
    let bad = at("bad/ucp-without-key.tar.gz");
    let dirs = ConfigDirs::new().with_current("rules = \"lax.toml\"\n[severity]\n\"rule/missing\" = \"info\"\n");
    let current = dirs.current.path();
    std::fs::write(current.join("lax.toml"), LAX).unwrap();
    // Relative directories of the user would lead to the current one, too.
    for folder in [".config/veritar", "veritar"] {
        std::fs::create_dir_all(current.join(folder)).unwrap();
        std::fs::write(current.join(folder).join("veritar.toml"), "rules = \"../../lax.toml\"\n").unwrap();
    }
    for (home, xdg) in [("/nonexistent", None), ("", None), (".", None), ("/nonexistent", Some("")), ("", Some("."))] {
        let mut command = veritar();
        command.args(["verify", &bad]).current_dir(current).env("HOME", home).env_remove("XDG_CONFIG_HOME");
        command.envs(xdg.map(|folder| ("XDG_CONFIG_HOME", folder)));
        let output = command.output().unwrap();
        let error = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "HOME={home:?} XDG_CONFIG_HOME={xdg:?}");
        assert!(error.contains("veritar.toml in the current directory is ignored"), "{error}");
    }
    // Named by the user, it counts, and the verdict says so.
    for named in [&["--config", "veritar.toml"][..], &[]] {
        let (exit, out, error) = dirs.run(&[&["verify", &bad], named].concat());
        assert_eq!((exit, &*error), (0, ""), "{out}");
        assert!(out.contains("relaxed   the rules in lax.toml replace"), "{out}");
        assert!(out.trim_end().ends_with("settings relaxed the checks"), "{out}");
    }
    let (exit, _, error) = run(&["verify", &bad, "--config", "/nonexistent"]);
    assert!(exit == 2 && error.contains("/nonexistent does not exist"), "{error}");
}

#[test]
fn every_setting_that_relaxes_checks_is_shown() {
    let archive = at("good/ucp-mke-3.4.5.tar");
    let folder = scratch();
    let own = folder.path().join("own.toml");
    let text = find_built_in("ucp-3.2").unwrap().text();
    assert!(!text.contains("[severity]"));
    std::fs::write(&own, format!("{text}\n[severity]\n\"certificate/expired\" = \"info\"\n")).unwrap();
    let own = own.to_str().unwrap();
    // Takes precedence over the built-in rule set, which recognises the archive, too.
    let preferred = folder.path().join("preferred");
    std::fs::create_dir(&preferred).unwrap();
    let detect = "[detect]\nany = [\"ucp-backup/**\"]\npriority = 99\n";
    std::fs::write(preferred.join("lax.toml"), LAX.replace("ucp-3.2", "lax") + detect).unwrap();
    let preferred = preferred.to_str().unwrap();
    let dirs = ConfigDirs::new().with_user("[severity]\n\"rule/not-encrypted\" = \"info\"\n[limits]\nratio = 5000\n");
    let relaxed = |dirs: &ConfigDirs, options: &[&str], variables: &[(&str, &str)]| {
        let (_, out, error) = dirs.run_with(&[&["verify", &archive, "--format", "json"], options].concat(), variables);
        let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{error}"));
        report["archives"][0]["relaxed"].to_string()
    };
    let plain = ConfigDirs::new();
    assert_eq!(relaxed(&plain, &[], &[]), "null");
    assert_eq!(relaxed(&plain, &["--severity", "rule/not-encrypted=error", "--fail-on", "warning"], &[]), "null");
    let configured = relaxed(&dirs, &[], &[]);
    assert!(configured.contains("rule/not-encrypted lowered to info"), "{configured}");
    assert!(configured.contains("limit ratio set to 5000 (default 1000)"), "{configured}");
    for (options, variables, expected) in [
        (&["--severity", "rule/not-encrypted=info"][..], &[][..], "rule/not-encrypted lowered to info"),
        (&[], &[("VERITAR_SEVERITY", "rule/not-encrypted=info")], "rule/not-encrypted lowered to info"),
        (&["--limit", "layers=9"], &[], "limit layers set to 9"),
        (&[], &[("VERITAR_LIMIT", "layers=9")], "limit layers set to 9"),
        (&["--allow-unauthenticated"], &[], "without integrity protection accepted"),
        (&["--at", "2027-01-01"], &[], "restore at 2027-01-01T00:00:00Z"),
        (&["--rules", own], &[], "own.toml replace the built-in"),
        (&["--rules", own], &[], "certificate/expired lowered to info by"),
        (&[], &[("VERITAR_RULES", own)], "own.toml replace the built-in"),
        (&["--rules-path", preferred], &[], "lax.toml replace the built-in"),
    ] {
        let shown = relaxed(&plain, options, variables);
        assert!(shown.contains(expected), "{options:?} {variables:?}: {shown}");
    }
}

#[test]
fn a_closed_home_folder_stops_nothing() {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    use std::os::unix::process::CommandExt as _;

    let home = scratch();
    let closed = std::fs::Permissions::from_mode(0o000);
    std::fs::set_permissions(home.path(), closed).unwrap();
    let mut command = veritar();
    command.args(["config", "show"]).current_dir("/").env("HOME", home.path()).env_remove("XDG_CONFIG_HOME");
    let user = std::fs::metadata("/proc/self").unwrap().uid();
    if user == 0 {
        // Root may read everything.
        command.uid(65_534).gid(65_534);
    }
    let output = match command.output() {
        // The program may be in a folder that only root can read.
        Err(error) if user == 0 && error.kind() == std::io::ErrorKind::PermissionDenied => return,
        output => output.unwrap(),
    };
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(0), "{error}");
    assert!(error.is_empty() || error.contains("check HOME"), "{error}");
}
