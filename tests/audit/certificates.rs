//! The expiry of certificates in audits and other reports. OpenSSL issues the certificates, and reads their dates.

use serde_json::Value;
use support::shell::Shell;
use support::{corpus, program};

/// `issue FIRST LAST` gives UCP's controller a certificate for these days, and `night DAY...` writes backups. All days
/// count from today.
const FUNCTIONS: &str = r#"
    leaf=ucp-controller-server-certs
    issue() {
        ca=top/ucp-client-root-ca; cmp -s top/$leaf/ca.pem $ca/cert.pem || ca=top/ucp-cluster-root-ca
        printf '[ca]\ndefault_ca=a\n[a]\ndatabase=index\nnew_certs_dir=.\nserial=serial\n' > ca.cnf
        printf 'default_md=sha256\npolicy=p\n[p]\ncommonName=supplied\n' >> ca.cnf
        : > index; echo 01 > serial
        openssl req -new -key top/$leaf/key.pem -subj /CN=ucp.example -out request
        openssl ca -batch -notext -config ca.cnf -cert $ca/cert.pem -keyfile $ca/key.pem -in request \
            -startdate $(date -u -d "$1 days" +%Y%m%d%H%M%SZ) -enddate $(date -u -d "$2 days" +%Y%m%d%H%M%SZ) \
            -out top/$leaf/cert.pem 2> log
        date -u -d "$(openssl x509 -noout -enddate -in top/$leaf/cert.pem | cut -d = -f 2)" +%FT%TZ >> ends
    }
    night() {
        for day; do
            time=$(date -d "$day days -1 hour" +%s)
            mv top/ucp-backup/* top/ucp-backup/${time}000
            tar -C top -czf b/ucp-$(date -u -d @$time +%FT%H%M%SZ).tgz .
        done
    }
"#;

const AUDIT: &str = "veritar audit b --parts ucp --severity rule/not-encrypted=info";

fn site(script: &str) -> Option<Shell> {
    let unpack = format!("mkdir b top; tar -C top -xf '{}'/cluster/ucp-*.tgz", corpus().display());
    program("openssl").then(|| Shell::new(&format!("{FUNCTIONS}\n{unpack}\n{script}")))
}

/// Returns the expiry of each issued certificate.
fn ends(shell: &Shell) -> Vec<String> {
    shell.ok("cat ends").lines().map(str::to_owned).collect()
}

fn json(shell: &Shell, command: &str) -> (i32, Value) {
    let (exit, out, errors) = shell.run(&format!("{command} --format json"));
    (exit, serde_json::from_str(&out).unwrap_or_else(|_| panic!("{command}: {errors}")))
}

fn verdicts(report: &Value) -> Vec<&str> {
    report["archives"].as_array().unwrap().iter().map(|archive| archive["verdict"].as_str().unwrap()).collect()
}

#[test]
fn older_backups_are_judged_by_their_own_day() {
    let Some(shell) = site("issue -40 -8; night -6; issue -40 -2; night -5 -4; issue -4 900; night -3 -2 -1 0") else {
        return;
    };
    let expected = ["fail", "pass", "pass", "pass", "pass", "pass", "pass"];
    let stored = format!("{AUDIT} --results r");
    for (command, exit) in [("veritar verify b", 1), ("veritar show b", 1), (&stored, 0), (&stored, 0)] {
        let (found, report) = json(&shell, command);
        assert_eq!((found, verdicts(&report)), (exit, expected.to_vec()), "{command}");
    }
    assert_eq!(verdicts(&json(&shell, "veritar show b --results r").1), expected);

    let (_, report) = json(&shell, &stored);
    assert!(report["archives"].as_array().unwrap().iter().all(|archive| archive["verified"].is_string()));
    let (set, ends) = (&report["sets"][0], ends(&shell));
    let points = set["restore_points"].as_array().unwrap();
    let until: Vec<&str> = points.iter().map(|point| point["restorable_until"].as_str().unwrap()).collect();
    assert_eq!(until, [1, 1, 2, 2, 2, 2].map(|certificate| &ends[certificate]));
    assert_eq!(set["restorable_until"], ends[2]);

    // An archive that is alone, or that is chosen for a restore, must last until today.
    shell.fails("veritar verify $(ls b/* | sed -n 2p)", 1, &[]);
    let (exit, report) = json(&shell, &format!("{stored} --before $(date -u -d '-4 days' +%FT%TZ)"));
    assert_eq!((exit, verdicts(&report)), (1, vec!["fail", "pass", "fail"]));
}

#[test]
fn a_fallback_with_an_expired_certificate_is_not_offered_as_good() {
    let Some(shell) = site("issue -40 -1; night -4 -3; issue -2 900; night 0; truncate -s 2000 $(ls b/* | tail -n 1)")
    else {
        return;
    };
    let (exit, report) = json(&shell, AUDIT);
    let set = &report["sets"][0];
    assert_eq!((exit, verdicts(&report), &set["earlier"]), (1, vec!["pass", "fail", "fail"], &Value::Null));
    assert!(set["losses"][0].as_str().unwrap().contains(&ends(&shell)[0]), "{}", set["losses"]);
}

#[test]
fn a_stored_result_is_judged_again_on_each_day() {
    let Some(shell) = site("issue -400 33; night 0").filter(|_| program("faketime")) else { return };
    let later = |days: usize| {
        shell.run(&format!("NO_FAKE_STAT=1 faketime -f +{days}d {AUDIT} --max-age 99d --results r -q --report json=j"))
    };
    assert_eq!(later(0), (0, String::new(), String::new()));

    let (exit, mail, _) = later(4);
    assert!(exit == 0 && mail.contains("certificate/expires-soon") && mail.contains(&ends(&shell)[0]), "{mail}");
    assert!(serde_json::from_slice::<Value>(&shell.read("j")).unwrap()["archives"][0]["verified"].is_string());

    assert_eq!(later(30).0, 0);
    let (exit, mail, _) = later(34);
    assert!(exit == 1 && mail.contains("error[certificate/expired]"), "{mail}");
}

#[test]
fn the_notice_comes_late_enough_for_short_lived_certificates() {
    for (first, last, warns) in [(-70, 20, false), (-85, 5, true), (-3000, 40, false), (-345, 20, true)] {
        let Some(shell) = site(&format!("issue {first} {last}; night 0")) else { return };
        assert_eq!(shell.ok("veritar verify b/*").contains("certificate/expires-soon"), warns, "{first} to {last}");
    }
}

#[test]
fn the_notice_does_not_stop_a_backup() {
    let Some(shell) = site("issue -345 20; night 0; mkdir to; install -m 600 /dev/stdin pw <<< otters") else { return };
    let backup = "veritar backup command --to to --name ucp --passphrase-file pw --fail-on warning --format short";
    let report = shell.ok(&format!("{backup} -- cat b/*"));
    assert!(report.contains("published") && report.lines().all(|line| line.len() <= 200), "{report}");
    let receipt = shell.ok("cat to/*.manifest.json");
    assert!(receipt.contains("certificate/expires-soon") && !receipt.contains("blocks_restore"), "{receipt}");
}

#[test]
fn every_output_has_the_date() {
    let Some(shell) = site("issue -10 400; night 0") else { return };
    let end = &ends(&shell)[0];
    let (day, _) = end.split_once('T').unwrap();
    assert!(shell.ok("veritar show b/*").contains(&format!("until {day}: CN=ucp.example")));
    assert!(shell.ok(AUDIT).contains(&format!("restorable until {day}")));

    let metrics = shell.ok(&format!("{AUDIT} --format prometheus"));
    let seconds = shell.ok(&format!("date -d {end} +%s"));
    let sample = metrics.lines().find(|line| line.starts_with("veritar_archive_restorable_until_timestamp_seconds{"));
    assert_eq!(sample.unwrap().rsplit(' ').next(), Some(seconds.trim()));
    shell.fails("veritar show b --at $(date -u -d '+402 days' +%F)", 1, &[]);
}
