//! Buckets whose lifecycle rule has moved archives to cold storage.

use support::at;
use support::http::StandIn;
use support::shell::Shell;

/// Serves four nightly dumps. S3 lists an object in Glacier like any other, but refuses to send it.
fn bucket(suffix: &'static str, dump: String, cold_days: &'static [u8]) -> StandIn {
    StandIn::start(move |request| {
        let name = |day: &u8| format!("shop-2030-01-0{day}.{suffix}");
        let asks_for = |day: &u8| request.contains(&format!("{} ", name(day)));
        if request.contains("list-type") {
            let size = dump.len();
            let objects = [1, 2, 3, 4].map(|day| {
                let time = format!("<LastModified>2030-01-0{day}T03:00:00Z</LastModified>");
                format!("<Contents><Key>{}</Key><Size>{size}</Size>{time}</Contents>", name(&day))
            });
            (200, format!("<ListBucketResult>{}</ListBucketResult>", objects.concat()))
        } else if cold_days.iter().any(asks_for) {
            (403, "<Error><Code>InvalidObjectState</Code></Error>".to_owned())
        } else if [1, 2, 3, 4].iter().any(asks_for) {
            (if request.to_lowercase().contains("range: ") { 206 } else { 200 }, dump.clone())
        } else {
            (404, String::new())
        }
    })
}

#[test]
fn only_the_newest_backup_must_be_readable() {
    let shell = Shell::new("");
    let dump = shell.ok(&format!("gzip -dc {}", at("good/shop.sql.gz")));
    // The search has to look into the first kind of file, but not into the second.
    for suffix in ["sql", "sql.gz"] {
        for (cold_days, expected) in [(&[1, 2][..], 0), (&[1, 2, 3, 4], 3)] {
            let store = bucket(suffix, dump.clone(), cold_days);
            let (exit, out, errors) =
                shell.run(&format!(
"export AWS_ENDPOINT_URL={} AWS_SKIP_SIGNATURE=true AWS_REGION=us-east-1 AWS_EC2_METADATA_DISABLED=true
                veritar audit s3://backups/ --at 2030-01-05", store.url));
            assert_eq!((exit, out.contains("cold storage")), (expected, true), "{out}{errors}");
        }
    }
}
