//! A time that veritar prints can be pasted into an option, and then means the same moment in every time zone.

use regex::Regex;
use support::shell::Shell;

/// All files, archives and backups of this test are from this minute, or from the same minute a day earlier.
const SETUP: &str = r#"
    now=$(($(date +%s) / 60 * 60 - 3600)); echo $now > now; mkdir site b r
    for time in $((now - 86400)) $now; do
        seq $((time % 9973)) > site/file; touch -d @$time site/file site
        name=b/site-$(date -u -d @$time +%FT%H%M%SZ).tar.gz; tar -czf $name site; touch -d @$time $name
    done
    veritar backup files site --to r --unencrypted"#;

#[test]
fn every_printed_time_of_day_can_be_pasted() {
    let shell = Shell::new(SETUP);
    let now: i64 = shell.ok("cat now").trim().parse().unwrap();
    // Whatever follows the digits without two spaces may be a zone, so it is pasted too.
    let time = Regex::new(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z| UTC| ?[+-]\d\d:?\d\d)?").unwrap();
    let fraction = Regex::new(r"\.\d+").unwrap();
    let commands = [
        "list $(ls b/* | tail -1)",
        "find file b",
        "show $(ls b/* | tail -1)",
        "diff b/*",
        "audit b --verbose",
        "status r --format json",
    ];

    for zone in ["UTC0", "EST5", "IST-5:30"] {
        for command in commands {
            let (_, printed, _) = shell.run(&format!("TZ={zone} veritar {command}"));
            let mut pasted: Vec<&str> = time.find_iter(&printed).map(|found| found.as_str()).collect();
            pasted.sort_unstable();
            pasted.dedup();
            assert!(!pasted.is_empty(), "{command} prints no time: {printed}");

            // A fraction of a second would not be within the files of `check_options`.
            for text in pasted.into_iter().map(|text| fraction.replace(text, "")) {
                let text = &*text;
                // GNU date says what the text means. The receipt of `status` is an hour younger than the files.
                let seconds: i64 = shell.ok(&format!("TZ={zone} date -d '{text}' +%s")).trim().parse().unwrap();
                let is_known = [now, now - 86400].contains(&seconds) || (now + 3600..now + 4500).contains(&seconds);
                assert!(is_known, "{zone}: {command} prints {text}");
                check_options(&shell, zone, text, seconds);
            }
        }
    }
}

fn check_options(shell: &Shell, zone: &str, text: &str, seconds: i64) {
    shell.ok(&format!(
        "rm -rf p; mkdir p; cd p; touch -d @{seconds} at; touch -d @{} before; tar -cf ../p.tar at before",
        seconds - 1
    ));
    for (option, expected) in [("--modified-since", "at"), ("--modified-before", "before")] {
        let found = shell.lines(&format!("TZ={zone} veritar find '*' p.tar --format jsonl {option} '{text}'"));
        assert_eq!(found.iter().map(|line| &line["path"]).collect::<Vec<_>>(), [expected], "{zone}: {option} {text}");
    }

    let expected = shell.ok(&format!("date -u -d @{seconds} +%FT%TZ"));
    for option in ["--at", "--before"] {
        let (_, report, errors) = shell.run(&format!("TZ={zone} veritar audit p.tar --format json {option} '{text}'"));
        assert!(report.contains(expected.trim()), "{zone}: {option} {text}: {report}{errors}");
    }
}
