//! Backups of UCP and DTR that were packed with their parent directory.

use serde_json::Value;

use super::{assert_result, problems, rule_sets, verify, with_corpus};

#[test]
fn a_parent_adds_one_warning_and_changes_nothing_else() {
    let shell = with_corpus("");
    let archives = shell.ok("ls corpus/good/{ucp,dtr,msr}*.tar.gz corpus/bad/{ucp-empty-key,dtr-row-missing}.tar.gz");
    for (archive, parent) in archives.lines().zip(["export", "ucp-backup", "srv/dtr-backup/1"].iter().cycle()) {
        shell.ok(&format!(
            "rm -rf x; mkdir -p x/{parent}; tar -C x/{parent} -xf {archive}; tar -C x -cf wrapped.tar {parent}"
        ));
        let ((code, plain), (wrapped_code, wrapped)) = (verify(&shell, archive), verify(&shell, "wrapped.tar"));
        let (mut expected, mut found) = (problems(&plain), problems(&wrapped));
        expected.push("warning rule/parent-directory".to_owned());
        expected.sort();
        found.sort();
        assert_eq!((wrapped_code, found, rule_sets(&wrapped)), (code, expected, rule_sets(&plain)), "{archive}");
    }
}

#[test]
fn copies_of_volumes_and_hosts_are_ordinary_archives() {
    let shell = with_corpus("");
    for files in [
        "volumes/ucp-kv/_data/a volumes/ucp-controller-server-certs/_data/b",
        "srv/ucp-controller-server-certs/b etc/hostname",
        "srv/ucp-controller-server-certs/b srv/notes",
        "settings/ucp-settings.json",
    ] {
        shell.ok(&format!(
            "for file in {files}; do mkdir -p $(dirname $file); echo 1 > $file; done; tar -cf a.tar {files}"
        ));
        assert_result(&shell, "a.tar --allow-unknown", 0, &[]);
    }
}

#[test]
fn the_steps_give_the_product_the_original_members() {
    for part in ["ucp", "dtr"] {
        let shell = with_corpus(&format!(
            "mkdir 'my export'; tar -C 'my export' -xf corpus/cluster/{part}-*; tar -czf b/{part}.tgz 'my export'"
        ));
        let report: Value =
            serde_json::from_str(&shell.ok(&format!("veritar audit b --parts {part} --at 2026-11-21 --format json")))
                .unwrap();
        let steps = report["sets"][0]["steps"].as_array().unwrap();
        let mut commands = steps.iter().filter_map(|step| step["command"].as_str());
        let restore = commands.find(|command| command.contains("repack")).unwrap();
        shell.ok(&format!(
            "docker() {{ case \"$*\" in *restore*) cat > received.tar;; esac; }}; DTR_EXTERNAL_URL=c UCP_USERNAME=a UCP_PASSWORD=b\n{restore}"
        ));

        let list = |archive: &str| shell.ok(&format!("tar -tf {archive} | sed 's,^[.]/,,' | grep '[^/]$' | sort"));
        assert_eq!(list("received.tar"), list(&format!("corpus/cluster/{part}-*")));
        assert_result(&shell, "received.tar", 0, &[]);
    }
}

#[test]
fn a_rule_file_can_make_a_parent_or_an_empty_member_an_error() {
    let shell = with_corpus(
        "mkdir export; tar -C export -xf corpus/good/ucp-2.0.tar.gz; tar -cf parent.tar export
        touch marker; seq 9 > data; tar -cf empty.tar marker data",
    );
    for (archive, rules, code) in [
        ("parent.tar", "extends = 'ucp-2.0'", "rule/parent-directory"),
        ("empty.tar", "[[entry]]\npath = 'marker'", "rule/empty"),
    ] {
        shell.write("own.toml", format!("{rules}\n[severity]\n'{code}' = 'error'").as_bytes());
        assert_result(&shell, &format!("{archive} --rules own.toml"), 1, &[&format!("error {code}")]);
    }
}
