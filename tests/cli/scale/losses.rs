//! The loss of one item among thousands.

use support::by_tier;
use support::random::Random;
use support::shell::Shell;
use veritar_testkit::gzip;

use super::{BOUNDED, OLD, file, findings, report, word};

#[derive(Debug, Clone, Copy)]
enum Shape {
    Databases,
    Tables,
    Homes,
}

fn dump(tables: &[(String, usize)]) -> Vec<u8> {
    let mut text = "--\n-- PostgreSQL database dump\n--\n\n".to_owned();
    for (name, rows) in tables {
        let rows = "1\n".repeat(*rows);
        text +=
            &format!("CREATE TABLE public.{name} (id integer);\nCOPY public.{name} (id) FROM stdin;\n{rows}\\.\n\n");
    }
    (text + "--\n-- PostgreSQL database dump complete\n--\n\n").into_bytes()
}

struct Site {
    shape: Shape,
    count: usize,
    largest: usize,
}

impl Site {
    fn archive(&self, lost: &[usize]) -> Vec<u8> {
        let numbers = (0..self.count).filter(|number| !lost.contains(number));
        let items: Vec<_> = numbers.map(|number| (word(number), if number == self.largest { 50 } else { 3 })).collect();
        let mut members = Vec::new();
        for (name, size) in &items {
            match self.shape {
                Shape::Databases => {
                    members.push(file(&format!("dumps/{name}.sql"), &dump(&[("posts".to_owned(), *size)]), OLD));
                }
                Shape::Homes => {
                    let path =
                        |number| format!("srv/home/{name}/{}/{name}{number}.txt", ["notes", "letters"][number % 2]);
                    members.extend((0..*size).map(|number| file(&path(number), b"text", OLD)));
                }
                Shape::Tables => {
                    members.push(file("shop.sql", &dump(&items), OLD));
                    break;
                }
            }
        }
        members.push(vec![0; 1024]);
        gzip(&members.concat())
    }

    /// Asserts that an audit reports exactly the `lost` items. Returns the warnings about limits.
    fn audit(&self, nights: u16, lost: &[usize]) -> Vec<String> {
        let (shell, healthy) = (Shell::new("mkdir b"), self.archive(&[]));
        let name = |ago: u16| format!("b/site-{}.tar.gz", jiff::civil::date(2030, 1, 1) - jiff::Span::new().days(ago));
        for ago in 1..nights {
            shell.write(&name(ago), &healthy);
        }
        shell.write(&name(0), &self.archive(lost));
        let (_, text, errors) = shell.run(&format!("{BOUNDED}; veritar audit b --at 2030-01-02"));
        let with_code = |code: &str| text.lines().filter(|line| line.contains(code)).map(str::to_owned).collect();
        let mut losses: Vec<String> = with_code("[loss/");
        losses.retain(|loss| !loss.contains("loss/other-files"));
        let is_reported = |number: &usize| losses.iter().any(|loss| loss.contains(&word(*number)));
        assert!(
            losses.len() == lost.len() && lost.iter().all(is_reported),
            "{:?} {lost:?}: {text}{errors}",
            self.shape
        );
        with_code("[limit/")
    }
}

fn real_sizes() -> [(Shape, usize); 3] {
    let counts = by_tier([200, 500, 400], [5_000, 30_000, 5_000]);
    [(Shape::Databases, counts[0]), (Shape::Tables, counts[1]), (Shape::Homes, counts[2])]
}

#[test]
fn the_largest_item_and_any_other_are_missed() {
    for (shape, count) in real_sizes() {
        for seed in 1..=by_tier(1, 10) {
            let mut random = Random::new(seed);
            let largest = random.below(count);
            let mut lost = vec![largest, random.below(count), 0, count / 2, count - 1];
            lost.sort_unstable();
            lost.dedup();
            assert_eq!(Site { shape, count, largest }.audit(2, &lost), [""; 0]);
        }
    }
}

#[test]
#[ignore = "nightly: reads a large input"]
fn a_year_of_large_backups_is_audited_in_bounded_memory() {
    Site { shape: Shape::Tables, count: 30_000, largest: 7 }.audit(365, &[7]);
}

#[test]
#[ignore = "nightly: reads a large input"]
fn beyond_the_limits_the_largest_item_is_missed_and_the_rest_is_counted() {
    for (shape, count) in [(Shape::Databases, 17_000), (Shape::Tables, 70_000), (Shape::Homes, 60_000)] {
        let warnings = Site { shape, count, largest: count - 9 }.audit(2, &[count - 9]);
        assert!(matches!(&warnings[..], [only] if only.contains("limit/items")), "{shape:?}: {warnings:?}");
    }
}

#[test]
fn retention_keeps_the_last_copy_among_thousands() {
    // The baseline of this many dumps is packed.
    let site = Site { shape: Shape::Databases, count: by_tier(1_300, 5_000), largest: 1 };
    let shell = Shell::new("mkdir b; echo example-scale > pass");
    let lost = site.count - 2;
    let mut names = Vec::new();
    for lost in [&[][..], &[], &[lost], &[lost]] {
        shell.write("site.tar.gz", &site.archive(lost));
        let options = "--name site --to b --level full --passphrase-file pass --keep-last 1 --format json";
        let (exit, receipt, _) = shell.run(&format!("{BOUNDED}; veritar backup command {options} -- zcat site.tar.gz"));
        assert_eq!(exit, i32::from(!lost.is_empty()), "{receipt}");
        names
            .push(serde_json::from_str::<serde_json::Value>(&receipt).unwrap()["archive"].as_str().unwrap().to_owned());
    }
    let kept = shell.ok("ls b");
    let is_kept: Vec<bool> = names.iter().map(|name| kept.lines().any(|file| file == name)).collect();
    assert_eq!(is_kept, [false, true, false, true], "{kept}");

    let (exit, report) = report(&shell, "veritar audit b --passphrase-file pass");
    let losses = findings(&report["series"][0], "loss/", "message");
    assert!(exit == 1 && matches!(losses[..], [only] if only.contains(&word(lost))), "{losses:?}");
}

#[test]
fn the_steps_and_the_summary_count_every_lost_database() {
    let site = Site { shape: Shape::Databases, count: 100, largest: 1 };
    let shell = Shell::new("mkdir b");
    shell.write("b/site-2020-01-01.tar.gz", &site.archive(&[]));
    shell.write("b/site-2020-01-02.tar.gz", &site.archive(&Vec::from_iter(10..35)));
    shell.fails("veritar audit b --at 2020-01-03 >&2", 1, &["24 further databases", "and 15 more (`lost_items`"]);
}

#[test]
fn a_database_that_an_earlier_release_did_not_watch_keeps_its_last_copy() {
    let site = Site { shape: Shape::Databases, count: 120, largest: 1 };
    let shell = Shell::new("mkdir b");
    let back_up = |lost: &[usize]| {
        shell.write("site.tar.gz", &site.archive(lost));
        let options = "--name site --to b --level full --unencrypted --keep-last 2 --format json";
        let (exit, receipt, _) = shell.run(&format!("veritar backup command {options} -- zcat site.tar.gz"));
        assert_eq!(exit, i32::from(!lost.is_empty()), "{receipt}");
        serde_json::from_str::<serde_json::Value>(&receipt).unwrap()
    };
    let mut receipts = [back_up(&[]), back_up(&[110])];
    for receipt in &mut receipts {
        // Earlier releases do not pack so few items.
        let packed = receipt["baseline"].as_object_mut().unwrap().remove("packed_items").unwrap();
        receipt["baseline"]["items"] = shell.lines(&format!("echo {packed} | base64 -d | gzip -d")).remove(0);
        receipt["baseline"]["losses"] = serde_json::json!([]);
        receipt["baseline"]["items"].as_object_mut().unwrap().retain(|name, item| {
            item.as_object_mut().unwrap().remove("name_hash");
            !name.contains(&word(110))
        });
        shell.write(
            &format!("b/{}.manifest.json", receipt["archive"].as_str().unwrap()),
            receipt.to_string().as_bytes(),
        );
    }

    shell.ok("veritar prune b --keep-last 1");
    assert!(back_up(&[110])["baseline"]["losses"][0]["name"].as_str().unwrap().contains(&word(110)));
    shell.ok(&format!("tar -tf b/{} | grep {}", receipts[0]["archive"], word(110)));
    // The receipt of the second backup shows no loss, so it counts as the last ready one.
    let kept = shell.ok("veritar prune b --keep-last 1");
    let first = receipts[0]["archive"].as_str().unwrap();
    assert!(kept.contains(&format!("{first} (last copy of lost data)")), "{kept}");
}
