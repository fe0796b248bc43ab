//! The probe `mydumper-file`.

use crate::build::gzip;
use crate::build::products::databases;
use crate::support::members::{add, verify};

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
