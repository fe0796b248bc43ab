//! The probe `mydumper-file`.

use support::members::{add, put, verify, without};
use veritar_testkit::gzip;
use veritar_testkit::products::databases;

/// The names follow the chapter "Output Files" of mydumper's manual.
#[test]
fn rows_need_the_definition_of_their_table() {
    for table in ["orders", "20260101", "a-b"] {
        for suffix in [".sql", ".00000.sql", ".00001.00002.sql", ".00000.dat", ".00000.sql.gz"] {
            for has_definition in [true, false] {
                let mut members = databases::mydumper();
                let template = |end: &str| members.iter().find(|one| one.name.ends_with(end)).unwrap().content.clone();
                let (rows, definition) = (template("goods.00000.sql").unwrap(), template("goods-schema.sql").unwrap());
                let rows = if suffix.contains("gz") { gzip(&rows) } else { rows };
                add(&mut members, &format!("export/shop.{table}{suffix}"), &rows);
                if has_definition {
                    add(&mut members, &format!("export/shop.{table}-schema.sql"), &definition);
                }
                let outcome = verify(&members);
                let is_missed = outcome.findings.iter().any(|finding| finding.code.id == "reference/missing");
                assert_eq!(is_missed, !has_definition, "{table}{suffix}: {:?}", outcome.findings);
            }
        }
    }
}

/// The sections are those that `print_dbt_on_metadata` in mydumper's source writes.
#[test]
fn each_table_in_the_metadata_needs_its_files() {
    let metadata = "# Started dump at: 2026-12-01 02:00:00\n[config]\nquote-character = BACKTICK\n\n\
        [`shop`.`goods`]\nreal_table_name=goods\nrows = 2\n\n[`shop`.`empty`]\nreal_table_name=empty\nrows = 0\n\n\
        [`shop`.`numbers`]\nreal_table_name=numbers\nrows = 1\nis_sequence = 1\n\n\
        [`shop.old`.`mydumper_0`]\nreal_table_name=a.b\nrows = 1\n\n[`shop`]\nschema_checksum = 0\n\
        # Finished dump at: 2026-12-01 02:00:01\n";
    for (missing, is_complete) in
        [("shop.empty.sql", true), ("goods.00000.sql", false), ("shop.goods", false), ("shop.empty", false)]
    {
        let mut members = databases::mydumper();
        put(&mut members, "metadata", metadata.as_bytes());
        without(&mut members, missing);
        let outcome = verify(&members);
        assert_eq!(outcome.verdict == veritar::Verdict::Pass, is_complete, "{missing}: {:?}", outcome.findings);
    }

    let mut members = databases::mydumper();
    put(&mut members, "metadata", &metadata.as_bytes()[..130]);
    assert_eq!(verify(&members).verdict, veritar::Verdict::Fail);
}
