//! Opens HTML reports in headless Chromium, and uses them as a person would.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Output};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use support::launch::{self, tool};
use support::shell::Shell;
use support::{Need, corpus, program, skip};

/// Runs a script if it is not escaped, or hides the rest of the page.
const HOSTILE_NAME: &str = "<img src=x onerror=alert(1)>&lt;<!--<script>.tar";
const HOSTILE_TEXT: &str = "</script></pre><script>alert(2)</script>";
/// Checks for everyone who cannot see or use a mouse: <https://github.com/dequelabs/axe-core>. `.ci/install` installs
/// it.
const AXE: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/node_modules/axe-core/axe.min.js");

fn veritar(folder: &Path, arguments: &[&str]) -> Output {
    launch::veritar().args(arguments).current_dir(folder).output().unwrap()
}

/// Returns a headless browser whose profile is in `directory`.
fn browser(directory: &Path) -> Command {
    let mut browser = tool("chromium");
    browser.args([
        "--headless",
        "--disable-gpu",
        "--disable-quic",
        "--no-first-run",
        "--disable-background-networking",
    ]);
    browser.args(["--disable-component-update", "--disable-sync", "--enable-logging=stderr", "--window-size=1280,900"]);
    if rustix::process::geteuid().is_root() {
        browser.arg("--no-sandbox");
    }
    browser.arg(format!("--user-data-dir={}", directory.join("profile").display()));
    browser
}

/// Opens the page with more scripts, which its policy is made to allow. The last one calls `report` with a list of
/// problems.
fn problems(page: &Path, checks: &str) -> Vec<String> {
    let axe = std::fs::read_to_string(AXE).unwrap_or_else(|_| {
        skip(Need::File(AXE));
        String::new()
    });
    let mut text = std::fs::read_to_string(page).unwrap();
    let (mut scripts, mut digests) = (String::new(), String::new());
    for script in [&axe, include_str!("checks.js"), checks] {
        write!(scripts, "<script>{script}</script>").unwrap();
        write!(digests, "'sha256-{}' ", BASE64_STANDARD.encode(Sha256::digest(script))).unwrap();
    }
    text = text.replacen("script-src ", &format!("script-src {digests}"), 1);
    let end = text.rfind("</html>").unwrap();
    text.insert_str(end, &scripts);
    let folder = tempfile::tempdir().unwrap();
    let copy = folder.path().join("page.html");
    std::fs::write(&copy, text).unwrap();

    let mut browser = browser(folder.path());
    browser.args(["--virtual-time-budget=60000", "--dump-dom"]).arg(&copy);
    let output = browser.output().unwrap();
    let (shown, log) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let problems = shown.split_once("<pre id=\"problems\">").and_then(|(_, rest)| rest.split_once("</pre>"));
    let Some((problems, _)) = problems else { panic!("no result: {shown}\n{log}") };
    let mut problems: Vec<String> = problems.lines().map(str::to_owned).collect();
    // Also says what the policy of the page refused.
    problems.extend(log.lines().filter(|line| line.contains("CONSOLE")).map(str::to_owned));
    problems
}

#[test]
#[ignore = "nightly: renders a very large page in a browser"]
fn fifty_thousand_findings_can_be_searched() {
    if !program("chromium") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let finding = |severity: &str, message: &str| {
        json!({
            "code": "tar/header", "severity": severity, "message": message, "why": HOSTILE_TEXT, "help": "get another copy",
        })
    };
    // Old backups would add a finding about the stopped job.
    let now = jiff::Timestamp::now().as_second();
    let archive = |number: i64| {
        let findings: Vec<Value> =
            (0..100).map(|item| finding("info", &format!("item-{:05}", 100 * number + item))).collect();
        json!({
            "source": format!("/backups/swarm-{number}.tar"), "verdict": "pass", "bytes": 1_000_000 + number,
            "made": jiff::Timestamp::from_second(now - (500 - number) * 600).unwrap().to_string(),
            "rules": [{"id": "swarm", "product": "swarm", "title": "Swarm", "captures": {"cluster": "one"}}],
            "findings": findings,
        })
    };
    let mut archives: Vec<Value> = (0..500).map(archive).collect();
    let last = archives.last_mut().unwrap();
    last["source"] = json!(HOSTILE_NAME);
    last["verdict"] = json!("fail");
    last["rules"][0]["product"] = json!("ucp");
    last["rules"][0]["title"] = json!(HOSTILE_TEXT);
    last["rules"][0]["captures"]["version"] = json!("3.4.5");
    last["findings"][0] = finding("error", HOSTILE_TEXT);
    last["layers"] = json!([{"format": "gzip", "integrity": "verified"}, {"format": "tar"}]);
    let report = json!({"schema": 1, "tool": {"name": "veritar"}, "verdict": "fail", "archives": archives});
    std::fs::write(folder.path().join("all.json"), report.to_string()).unwrap();
    let output = veritar(folder.path(), &["audit", "all.json", "--quiet", "--report", "html=page.html"]);
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));

    let found = problems(&folder.path().join("page.html"), include_str!("audit.js"));
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn a_damaged_archive_is_explained() {
    if !program("chromium") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let archive = corpus().join("bad/gzip-checksum.tar.gz");
    let output = veritar(folder.path(), &["verify", archive.to_str().unwrap(), "--report", "html=page.html"]);
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    let found = problems(&folder.path().join("page.html"), include_str!("verify.js"));
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
#[ignore = "nightly: starts a browser for one layout"]
fn eight_products_fit_on_the_page() {
    if !program("chromium") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let archives = [
        "good/swarm.tgz",
        "good/ucp-mke-3.4.5.tar",
        "good/dtr-2.9.4-metadata.tar",
        "kept/registry-2.8.2.tar",
        "good/shop.db.gz",
        "good/shop.sql.gz",
        "kept/shop.pgdump",
        "bad/empty.tar",
    ];
    let archives = archives.map(|name| corpus().join(name).to_str().unwrap().to_owned());
    std::fs::create_dir(folder.path().join("nothing")).unwrap();
    let arguments: Vec<&str> = ["verify", "nothing", "--report", "html=page.html"]
        .into_iter()
        .chain(archives.iter().map(String::as_str))
        .collect();
    let output = veritar(folder.path(), &arguments);
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    let found = problems(&folder.path().join("page.html"), include_str!("many.js"));
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn a_page_replaces_only_an_earlier_page() {
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("page.html");
    let archive = corpus().join("good/ucp-mke-3.4.5.tar");
    let verify = || veritar(folder.path(), &["verify", archive.to_str().unwrap(), "--report", "html=page.html"]);
    assert!(verify().status.success());
    let first = std::fs::read_to_string(&page).unwrap();
    // The page has the report as text, for readers without scripts.
    assert!(first.contains("PASS ") && first.contains("ucp-mke-3.4.5.tar: "), "{first}");
    assert!(verify().status.success());

    let other = "<!doctype html>\n<title>Report by somebody</title>\n";
    std::fs::write(&page, other).unwrap();
    assert_eq!(verify().status.code(), Some(2));
    assert_eq!(std::fs::read_to_string(&page).unwrap(), other);
}

#[test]
fn a_page_does_not_list_the_blobs_of_a_registry() {
    let folder = tempfile::tempdir().unwrap();
    let archive = corpus().join("good/images-by-id.tar.gz");
    let arguments = ["audit", archive.to_str().unwrap(), "--parts", "images", "--report", "json=all.json", "--report"];
    let output = veritar(folder.path(), &[&arguments[..], &["html=page.html"]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
    assert!(read("all.json").contains(r#""blobs":"#));
    assert!(!read("page.html").contains(r#""blobs":"#));
}

#[test]
#[ignore = "nightly: starts a browser"]
fn failures_come_first_and_dates_come_from_names() {
    if !program("chromium") {
        return;
    }
    // The inconclusive archive is the older one, and both files were written just now.
    let shell =
        Shell::new("seq 9000 > data; tar -czf app-2020-01-02.tgz data; head -c 900 app-*.tgz > app-2020-01-03.tgz");
    shell.run("veritar verify . --report html=page.html");
    let directory = tempfile::tempdir().unwrap();
    let page = directory.path().join("page.html");
    std::fs::write(&page, shell.read("page.html")).unwrap();

    let found = problems(&page, include_str!("order.js"));
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn an_audit_begins_with_a_table_of_its_series() {
    if !program("chromium") {
        return;
    }
    let shell = Shell::new(
        r#"
        mkdir b
        archive() { echo "b/$1-$(date -u -d "$2 days ago" +%F).tar.gz"; }
        for name in api blog chat crm docs erp forum git hr intranet jobs ldap mail news office pay shop vpn wiki zoo; do
            mkdir $name
            # Only the damaged series is old. From noon on, the others would be reported for missing yesterday.
            days="2 1 0"; [ $name != wiki ] || days="4 3 2"
            for ago in $days; do
                seq $((900 - ago)) > $name/$name.csv; tar -czf "$(archive $name $ago)" $name
            done
        done
        truncate -s 900 "$(archive wiki 2)""#,
    );
    shell.fails("veritar audit b --report html=page.html", 1, &[]);
    let directory = tempfile::tempdir().unwrap();
    let page = directory.path().join("page.html");
    std::fs::write(&page, shell.read("page.html")).unwrap();

    let found = problems(&page, include_str!("series.js"));
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
fn a_quarter_of_a_cluster_begins_with_its_restore_points_and_prints_on_six_pages() {
    if !program("chromium") {
        return;
    }
    // UCP's backup states its own time, so the nights are Swarm's and the registry's. The second last one is missed.
    let shell = Shell::new(&format!(
        r#"mkdir b
        for ago in 0 $(seq 2 91); do for part in swarm dtr images; do
            cp '{}'/cluster/$part-* b/$part-$(date -u -d "$ago days ago" +%F).tgz
        done; done"#,
        corpus().display()
    ));
    shell.ok("veritar audit b --parts swarm,dtr,images --report html=page.html");
    let directory = tempfile::tempdir().unwrap();
    let page = directory.path().join("page.html");
    std::fs::write(&page, shell.read("page.html")).unwrap();
    let found = problems(&page, include_str!("points.js"));
    assert!(found.is_empty(), "{found:#?}");

    let pdf = directory.path().join("page.pdf");
    browser(directory.path()).arg(format!("--print-to-pdf={}", pdf.display())).arg(&page).output().unwrap();
    let pages = regex::bytes::Regex::new(r"/Type /Page\b").unwrap().find_iter(&std::fs::read(pdf).unwrap()).count();
    assert!((2..=6).contains(&pages), "{pages} pages");
}

#[test]
fn an_incomplete_cluster_is_dated_by_its_oldest_part() {
    if !program("chromium") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    for name in ["swarm-2026-11-20T110400Z.tgz", "ucp-2026-11-20T111000Z.tgz", "dtr-2026-11-20T111500Z.tgz"] {
        std::fs::copy(corpus().join("cluster").join(name), folder.path().join(name)).unwrap();
    }
    let output = veritar(folder.path(), &["audit", ".", "--report", "html=page.html"]);
    assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));

    let checks = r#"addEventListener("load", async () => {
      const advice = one("ul.steps").textContent;
      check(one('#summary h2').textContent === "What to do first", "the cause is not first");
      check(advice.includes("The backups are from 2026-11-20 11:04"), advice);
      await finish();
    });"#;
    let found = problems(&folder.path().join("page.html"), checks);
    assert!(found.is_empty(), "{found:#?}");
}

#[test]
#[ignore = "nightly: starts a browser, and verifies every bad archive of the corpus"]
fn the_page_and_the_terminal_lead_with_the_same_cause() {
    if !program("chromium") || !program("script") {
        return;
    }
    let shell = Shell::new(&format!(
        "cp -r '{0}/bad' .; rm bad/*.expect; install -m 600 '{0}/passphrase' .",
        corpus().display()
    ));
    let command =
        "stty cols 9999; veritar verify bad/* --passphrase-file passphrase --report html=page.html < /dev/null";
    let (_, screen, _) = shell.run(&format!("NO_COLOR=1 TERM=dumb script --quiet --command '{command}' /dev/null"));
    let failure = regex::Regex::new(r"(?m)^FAIL (bad/\S+): .*\nerror\[(.*?)\]").unwrap();
    let causes: Vec<Value> = failure.captures_iter(&screen).map(|found| json!([found[1], found[2]])).collect();
    assert!(causes.len() > 100, "{screen}");

    let checks = format!(
        r#"addEventListener("load", async () => {{
          for (const [source, cause] of {}) {{
            openArchive(backup(report.archives.find((archive) => archive.source === source)));
            check(one("dialog .findings code").textContent === cause, source);
          }}
          await finish();
        }});"#,
        json!(causes)
    );
    let found = problems(Path::new(&shell.ok("printf %s $PWD/page.html")), &checks);
    assert!(found.is_empty(), "{found:#?}");
}
