//! Metadata backups of DTR and MSR in which rows are missing or empty. All numbers are contiguous: only the content
//! shows the loss.

use std::collections::BTreeMap;

use support::members::{add, rename, verify, verify_as};
use veritar_testkit::products::{Member, dtr};
use veritar_verify::Verdict;

use crate::rule::builtin::ucp::codes;

/// Removes the rows of a table that `is_lost` selects by their position, and numbers the others again.
fn lose(members: &mut Vec<Member>, table: &str, is_lost: fn(usize) -> bool) {
    let folder = format!("/rethink/{table}/");
    let (mut position, mut next, before) = (0, 0, members.len());
    members.retain_mut(|member| {
        if !member.name.contains(&folder) || member.content.is_none() {
            return true;
        }
        position += 1;
        if is_lost(position - 1) {
            return false;
        }
        let (path, _) = member.name.rsplit_once('/').unwrap();
        member.name = format!("{path}/{next}");
        next += 1;
        true
    });
    assert!(members.len() < before, "{table} has no such row");
}

/// Replaces the content of the first row of a table.
fn set_row(members: &mut [Member], table: &str, content: &str) {
    let end = format!("/rethink/{table}/0");
    members.iter_mut().find(|member| member.name.ends_with(&end)).unwrap().content = Some(content.into());
}

type Change = fn(&mut Vec<Member>);

/// Losses that references between tables reveal.
const LOST_ROWS: [(&str, Change); 7] = [
    ("a repository", |m| lose(m, "repositories", |row| row == 0)),
    ("the last repository", |m| lose(m, "repositories", |row| row == 1)),
    ("a manifest", |m| lose(m, "manifests", |row| row == 0)),
    // The first two are manifests, which other tables have, too.
    ("a blob", |m| lose(m, "blobs", |row| row == 2)),
    ("the last blob", |m| lose(m, "blobs", |row| row == 6)),
    ("all blobs but one", |m| lose(m, "blobs", |row| row < 6)),
    ("all manifests but one", |m| lose(m, "manifests", |row| row > 0)),
];

const EMPTY_ROWS: [(&str, Change); 9] = [
    ("all repositories", |m| lose(m, "repositories", |_| true)),
    ("all manifests", |m| lose(m, "manifests", |_| true)),
    ("all blobs", |m| lose(m, "blobs", |_| true)),
    ("a row with null", |m| set_row(m, "repositories", "null")),
    ("a row without members", |m| set_row(m, "metrics", "{}")),
    ("a list in place of a row", |m| set_row(m, "crons", "[]")),
    ("half of a row", |m| set_row(m, "private_keys", "{\"id\":\"k")),
    ("a row twice", |m| {
        let row = m.iter().find(|member| member.name.ends_with("/rethink/crons/0")).unwrap().content.clone().unwrap();
        set_row(m, "client_tokens", "{\"id\":\"another\"}");
        m.iter_mut().find(|member| member.name.ends_with("/rethink/crons/1")).unwrap().content = Some(row);
    }),
    ("every table empty", |m| m.retain(|member| !member.name.contains("/rethink/") || member.content.is_none())),
];

#[test]
fn missing_rows_fail() {
    for (name, change) in LOST_ROWS.iter().chain(&EMPTY_ROWS) {
        let mut members = dtr::full();
        assert_eq!(codes(&members), [""; 0]);
        change(&mut members);
        assert_eq!(verify(&members).verdict, Verdict::Fail, "{name}: {:?}", codes(&members));
    }
}

#[test]
fn the_listing_in_the_manual_passes_with_a_warning() {
    let mut members = Vec::new();
    for path in ["", "rethink/", "rethink/properties/", "rethink/properties/0"] {
        add(&mut members, &format!("dtr-backup-v2.7.5/{path}"), br#"{"key":"a"}"#);
    }
    assert_eq!(verify(&members).verdict, Verdict::Pass);
    assert_eq!(verify_as(&members, "dtr").verdict, Verdict::Pass);
    assert!(codes(&members).contains(&"rule/missing"));
}

/// No listing of MSR 3 is known, and none of MSR 2.9 with images.
#[test]
fn a_wrong_guess_about_the_layout_only_warns() {
    let mut with_databases = dtr::plain_root("3.1.5");
    rename(&mut with_databases, "/rethink/", "/rethink/dtr2/");
    let mut with_other_columns = dtr::full();
    for content in with_other_columns.iter_mut().filter_map(|member| member.content.as_mut()) {
        *content = String::from_utf8_lossy(content).replace("sha256sum", "checksum").into_bytes();
    }

    for members in [with_databases, with_other_columns] {
        assert_eq!(verify(&members).verdict, Verdict::Pass, "{:?}", codes(&members));
        assert_ne!(codes(&members), [""; 0]);
    }
}

/// The columns of other versions are a guess. It is confirmed where other references lead to their rows.
#[test]
fn missing_rows_fail_in_versions_that_store_them_like_2_9() {
    for version in ["2.5.3", "2.8.0", "2.10.0", "3.1.5"] {
        for (name, change) in LOST_ROWS {
            let mut members = dtr::plain_root(version);
            assert_eq!(codes(&members), [""; 0]);
            change(&mut members);
            assert_eq!(verify(&members).verdict, Verdict::Fail, "{version}, {name}: {:?}", codes(&members));
        }
        // Tables with other columns.
        let mut members = dtr::plain_root(version);
        let renamed = BTreeMap::from([("manifests", "\"pk\""), ("blobs", "\"sha256sum\"")]);
        for member in members.iter_mut().filter(|member| member.content.is_some()) {
            let Some((_, column)) = renamed.iter().find(|(table, _)| member.name.contains(&format!("/{table}/")))
            else {
                continue;
            };
            let text = String::from_utf8(member.content.take().unwrap()).unwrap();
            member.content = Some(text.replace(column, "\"other\"").into_bytes());
        }
        assert!(codes(&members).contains(&"reference/missing"), "{version}");
        assert_eq!(verify(&members).verdict, Verdict::Pass, "{version}: {:?}", codes(&members));
    }
}
