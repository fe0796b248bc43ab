//! `--list` reports the newest backup that has ended, in whichever order UCP lists them.

use serde_json::{Value, json};
use support::shell::Shell;

use super::fake_ucp::{TOKEN, Ucp};
use super::{START, Setup, archive, no_hook};

#[test]
fn the_exit_code_is_that_of_the_newest_finished_backup() {
    let (setup, shell) = (Setup::new(&archive(), no_hook()), Shell::new(""));
    shell.write("token", TOKEN.as_bytes());
    shell.write("ca", &setup.ucp.ca);
    let list = format!("veritar backup ucp-api --url {} --token-file token --ca ca --list", setup.ucp.url);
    assert_eq!(shell.run(&list).0, 3);

    for (day, state, expected) in [(5, "SUCCESS", 0), (4, "FAILED", 0), (6, "FAILED", 1), (7, "IN_PROGRESS", 1)] {
        let mut backup = Ucp::backup_info("backup.tar", state, &format!("disk full {TOKEN}"));
        backup["created_at"] = json!(format!("2026-01-0{day}T01:00:00.5Z"));
        setup.ucp.ucp().backups.push(backup);
        let (code, text, _) = shell.run(&list);
        assert!(code == expected && text.contains("disk full") && !text.contains(TOKEN), "{day}: {text}");
    }
    let report: Value = serde_json::from_str(&shell.run(&format!("{list} --format json")).1).unwrap();
    assert_eq!((&report["verdict"], &report["backups"][1]["state"]), (&json!("fail"), &json!("SUCCESS")));
    assert_eq!(setup.ucp.ucp().count("POST", START), 0);
    assert_eq!(shell.run(list.trim_end_matches("--list")).0, 2);
}
