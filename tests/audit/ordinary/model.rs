//! Compares audits of random histories with a model that knows how each history was made.

use serde_json::json;
use support::by_tier;
use support::random::Random;
use veritar_audit::{PartKind, Readiness, audit};
use veritar_history::document::{ArchiveRecord, Overall};

use super::schedules::{options, record, report};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Night {
    Good,
    Truncated,
    Tiny,
    Locked,
    Missing,
}

/// Returns the nights of a series, the newest first. The three oldest are good, and so define the usual size.
fn history(random: &mut Random) -> Vec<Night> {
    use Night::{Good, Locked, Missing, Tiny, Truncated};
    let choices = [Good, Good, Good, Truncated, Tiny, Locked, Missing];
    let mut nights = Vec::new();
    for _ in 0..random.below(5) {
        nights.extend(std::iter::repeat_n(choices[random.below(choices.len())], 1 + random.below(6)));
    }
    nights.extend([Good; 3]);
    nights
}

fn records(series: &str, nights: &[Night], random: &mut Random) -> Vec<ArchiveRecord> {
    let mut records = Vec::new();
    for (night, ago) in nights.iter().zip(0..) {
        let usual = record(series, ago, 900_000 + random.below(200_000) as u64);
        let with_error = |verdict, code: &str| {
            let findings = json!([{ "code": code, "severity": "error", "message": "" }]);
            ArchiveRecord { verdict, findings: serde_json::from_value(findings).unwrap(), ..usual.clone() }
        };
        records.extend(match night {
            Night::Good => Some(usual),
            Night::Truncated => Some(with_error(Overall::Fail, "tar/truncated")),
            Night::Tiny => Some(record(series, ago, 203)),
            Night::Locked => Some(with_error(Overall::Inconclusive, "openpgp/passphrase-missing")),
            Night::Missing => None,
        });
    }
    // The order of the input must not matter.
    for index in (1..records.len()).rev() {
        records.swap(index, random.below(index + 1));
    }
    records
}

#[test]
fn the_verdict_and_the_archive_to_restore_follow_from_the_history() {
    for seed in 0..by_tier(50, 5000) {
        let mut random = Random::new(seed);
        let nights = history(&mut random);
        let newest = nights.iter().position(|night| *night != Night::Missing).unwrap();
        let last_good = nights.iter().position(|night| *night == Night::Good).unwrap();
        // The backup of today is nine hours old, and that of yesterday 33 hours.
        let expected = match nights[newest] {
            _ if newest > 1 => "not-ready",
            Night::Good => "ready",
            Night::Locked => "undecided",
            _ => "not-ready",
        };

        let mut options = options();
        options.max_age = Some(jiff::SignedDuration::from_hours(34));
        let report = report(&records("shop", &nights, &mut random), &options);
        assert_eq!(report["verdict"], expected, "seed {seed}: {nights:?}");
        let expected_archive = record("shop", last_good as i32, 0).source;
        assert_eq!(report["series"][0]["to_restore"], json!([expected_archive]), "seed {seed}: {nights:?}");
    }
}

#[test]
fn other_series_never_improve_the_verdict_on_a_cluster() {
    const NAMES: [&str; 6] = ["swarm", "ucp", "prod-MKE", "dtr_metadata", "dtr/registry", "ucp/backup"];
    for seed in 0..by_tier(40, 5000) {
        let mut random = Random::new(seed);
        let mut options = options();
        options.series.counts_all = random.below(2) == 0;

        // No archive here is a real backup of a cluster, so the audit must never be ready.
        let nights = history(&mut random);
        let sign = random.below(4);
        let name = if sign == 0 { NAMES[random.below(NAMES.len())] } else { "nightly" };
        let mut all = records(name, &nights, &mut random);
        match sign {
            0 => {}
            1 => options.parts = vec![PartKind::ALL[random.below(4)]],
            2 => options.clusters = vec!["udjp20".to_owned()],
            _ => {
                let product = ["swarm", "ucp", "dtr", "msr", "images"][random.below(5)];
                let created = "2030-01-09T03:00:00Z";
                let receipt =
                    json!({ "product": product, "series": "s", "sequence": 1, "created": created, "bytes": 9 });
                all[0].receipt = serde_json::from_value(receipt).unwrap();
                options.series.not_clusters = vec!["s".to_owned()];
            }
        }
        let before = audit(&all, &options).verdict;

        for series in ["shop", "wiki"] {
            let nights = if random.below(2) == 0 { vec![Night::Good; 4] } else { history(&mut random) };
            all.extend(records(series, &nights, &mut random));
        }
        let after = audit(&all, &options).verdict;
        assert!(Readiness::Ready < before && before <= after, "seed {seed}: {before:?} {after:?}");
    }
}
