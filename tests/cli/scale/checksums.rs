//! Long checksum lists, and many of them.

use std::io::Write as _;

use serde_json::json;
use sha2::{Digest as _, Sha256};
use support::by_tier;
use support::shell::Shell;
use veritar_core::hex;

use super::{OLD, file, findings, report};

/// Compresses at the fastest level, because the best one takes minutes for millions of headers.
fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn path(number: usize) -> String {
    format!("archive/scans/{:04}/incoming-invoice-{number:08}.txt", number / 1000)
}

fn line(content: &[u8], name: &str) -> String {
    format!("{}  {name}\n", hex(&Sha256::digest(content)))
}

/// Writes `first.tar.gz` and `last.tar.gz`, which have their list at that place. The list is in reverse order.
fn with_inner_list(count: usize, is_changed: impl Fn(usize) -> bool) -> Shell {
    let list: String = (0..count).rev().map(|number| line(path(number).as_bytes(), &path(number))).collect();
    let list = gzip(&file("SHA256SUMS", list.as_bytes(), OLD + 60));
    let mut files = Vec::new();
    for start in (0..count).step_by(1000) {
        let content = |number| if is_changed(number) { path(number).to_uppercase() } else { path(number) };
        let members =
            (start..count.min(start + 1000)).map(|number| file(&path(number), content(number).as_bytes(), OLD));
        files.extend(gzip(&members.collect::<Vec<_>>().concat()));
    }
    let (shell, end) = (Shell::new(""), gzip(&[0; 1024]));
    shell.write("first.tar.gz", &[&list[..], &files, &end].concat());
    shell.write("last.tar.gz", &[files, list, end].concat());
    shell
}

#[test]
fn every_file_of_a_long_list_is_compared() {
    let count = by_tier(3_000, 2_000_000);
    let changed = [0, count / 2, count - 1];
    let shell = with_inner_list(count, |number| changed.contains(&number));
    // Without digests, a file is read twice, and a pipe is hashed as a precaution.
    for input in ["first.tar.gz", "last.tar.gz --hash none", "--hash none - < <(cat last.tar.gz)"] {
        let (exit, report) = report(&shell, &format!("veritar verify --allow-unknown {input}"));
        assert_eq!(exit, 1, "{input}");
        assert_eq!(findings(&report["archives"][0], "", "entry"), changed.map(path), "{input}");
    }
}

#[test]
fn reports_count_the_findings_that_they_do_not_list() {
    let shell = with_inner_list(1_500, |number| number < 1_234);
    let oracle = "tar -xf last.tar.gz; (sha256sum -c SHA256SUMS 2>/dev/null || true) | grep -c FAILED";
    assert_eq!(shell.ok(oracle), "1234\n");

    let (_, report) = report(&shell, "veritar verify --allow-unknown last.tar.gz");
    let unlisted = json!([{ "code": "checksum/mismatch", "severity": "error", "count": 1_134 }]);
    assert_eq!(report["archives"][0]["unlisted_findings"], unlisted);
    shell.ok("tar -cf outer.tar last.tar.gz");
    for (command, count) in [
        ("verify --allow-unknown last.tar.gz", "1234 errors"),
        ("verify --allow-unknown outer.tar", "1234 errors"),
        ("verify --allow-unknown last.tar.gz --limit findings-per-code=1100", "1234 errors"),
        ("verify --allow-unknown last.tar.gz --severity checksum/mismatch=warning", "1234 warnings"),
        ("audit last.tar.gz", "1234 errors"),
    ] {
        let (_, text, _) = shell.run(&format!("veritar {command}"));
        assert!(text.contains(count), "{command}: {text}");
    }
}

#[test]
fn each_of_many_nightly_lists_is_compared() {
    let nights = by_tier(40, 3_653);
    let changed = [0, nights / 2, nights - 1];
    let day = |night: i32| jiff::civil::date(2010, 1, 1) + jiff::Span::new().days(night);
    let archive = |content: String| [file("site/index", content.as_bytes(), OLD), vec![0; 1024]].concat();
    let shell = Shell::new("mkdir b");
    for night in 0..nights {
        let (name, intact) = (format!("site-{}.tar", day(night)), archive(format!("night {night}")));
        let stored = if changed.contains(&night) { archive(format!("NIGHT {night}")) } else { intact.clone() };
        shell.write(&format!("b/{name}"), &stored);
        // This archive is overwritten, so all but the last list are outdated for it.
        shell.write("b/latest.tar", &intact);
        let list = line(&intact, &name) + &line(&intact, "latest.tar");
        let names = ["SHA256SUMS-DAY", "DAY-SHA256SUMS", "checksums-DAY.sha256", "sha256sums.DAY.txt"];
        let name = names[night as usize * names.len() / nights as usize].replace("DAY", &day(night).to_string());
        shell.write(&format!("b/{name}"), list.as_bytes());
    }
    shell.ok("sleep 0.02; touch b/latest.tar");

    let (exit, report) = report(&shell, "veritar verify --allow-unknown --fail-on warning b");
    let failed = report["archives"].as_array().unwrap().iter().filter(|archive| archive["verdict"] != "pass");
    let failed: Vec<&str> = failed.map(|archive| archive["source"].as_str().unwrap()).collect();
    assert_eq!(exit, 1);
    assert_eq!(failed, changed.map(|night| format!("b/site-{}.tar", day(night))));
}
