//! Whatever the names and links in an archive are, nothing outside the target changes.
//!
//! All names and links lead to files in the test's own directory, so even a faulty build can change nothing else.

use std::fs;

use support::by_tier;
use support::random::Random;
use veritar_testkit::extraction::{Spec, pack};

use super::site::{MARKER, NONE, Site};
use super::tree::{Tree, is_time, now};

const MAX_MEMBERS: usize = 6;

/// The path and the link of a member each lead up by at most two directories. Even if every member builds on the
/// previous one, they stay inside the site, because the target lies this deep.
const DEPTH: usize = 4 * MAX_MEMBERS + 2;

const STAGING: &str = ".veritar-extract-0123456789abcdef";

/// Few names, so that members often meet. The others are those that veritar itself uses.
const USUAL_NAMES: [&str; 4] = ["a", "b", "canary", "nest"];
const SPECIAL_NAMES: [&str; 10] =
    [MARKER, STAGING, "lost+found", "VERITAR-DAMAGED", "VERITAR-MEMBERS.txt", "lock", "tree", "linked", "target", "."];

struct Generator {
    random: Random,
    /// The absolute path of the directory around the target.
    outside: String,
    /// The paths of the members so far.
    paths: Vec<String>,
}

impl Generator {
    fn pick<T: Clone>(&mut self, items: &[T]) -> T {
        items[self.random.below(items.len())].clone()
    }

    fn name(&mut self) -> &'static str {
        if self.random.below(4) == 0 { self.pick(&SPECIAL_NAMES) } else { self.pick(&USUAL_NAMES) }
    }

    fn earlier_path(&mut self) -> String {
        if self.paths.is_empty() { self.name().to_owned() } else { self.pick(&self.paths.clone()) }
    }

    fn path_to_outside(&mut self) -> String {
        let outside = self.outside.clone();
        let start = self.pick(&["..", "../..", "a/../..", &outside]);
        format!("{start}{}", self.pick(&["", "/canary", "/nest", "/nest/canary", "/new"]))
    }

    fn member(&mut self) -> (char, String, String) {
        let path = match self.random.below(12) {
            0 => self.path_to_outside(),
            1 | 2 => self.earlier_path(),
            3..=5 => format!("{}/{}", self.earlier_path(), self.name()),
            6 | 7 => format!("{}{}{}", self.name(), self.pick(&["/", "//", "/./"]), self.name()),
            _ => self.name().to_owned(),
        };
        let kind = self.pick(&['f', 'f', 'f', 'd', 'd', 'l', 'l', 'l', 'h', 'h', 'p']);
        let link = match (kind, self.random.below(6)) {
            ('l', 0..=3) | ('h', 0) => self.path_to_outside(),
            ('h', 1) => format!("{}/canary", self.earlier_path()),
            ('l' | 'h', _) => self.earlier_path(),
            _ => String::new(),
        };
        self.paths.push(path.clone());
        (kind, path, link)
    }

    fn options(&mut self) -> String {
        let threads = self.pick(&[1, 4]);
        let salvage = self.pick(&["", "--salvage"]);
        let stripped = self.pick(&[0, 0, 0, 1, 2]);
        let selection = match self.random.below(6) {
            0 => format!("'{}'", self.earlier_path()),
            1 => "'*a*'".to_owned(),
            _ => String::new(),
        };
        format!("--keep-privileges --threads {threads} {salvage} --strip-components {stripped} {selection}")
    }
}

#[test]
fn generated_names_and_links_change_nothing_outside_the_target() {
    let seed = std::env::var("VERITAR_SEED").map_or(by_tier(1, now().cast_unsigned()), |seed| seed.parse().unwrap());
    let site = Site::new();
    let parent = format!("guarded{}", "/d".repeat(DEPTH));
    let target = format!("{parent}/target");
    // The staging directory adds two levels, so the canaries lie around it and around the target.
    site.shell(&format!(
        "mkdir -p {parent}; cd {parent}; umask 077
         for place in . .. ../..; do mkdir $place/nest; echo alive | tee $place/canary > $place/nest/canary; done"
    ));

    let outside = || {
        let (own_target, own_parent) = (&target["guarded/".len()..], &parent["guarded/".len()..]);
        let is_in_target =
            |path: &str| path.strip_prefix(own_target).is_some_and(|it| it.is_empty() || it.starts_with('/'));
        let tree = Tree::with_change_times(&site.path("guarded"));
        tree.without(|path, property| is_in_target(path) || (path == own_parent && is_time(property)))
    };
    let before = outside();

    let absolute = site.path(&parent).display().to_string();
    let mut generator = Generator { random: Random::new(seed), outside: absolute, paths: Vec::new() };
    let (cases, mut published, mut refused) = (by_tier(12, 5000), 0, 0);
    for number in 0..cases {
        generator.paths.clear();
        let members: Vec<_> = (0..=generator.random.below(MAX_MEMBERS)).map(|_| generator.member()).collect();
        let specs: Vec<Spec<'_>> = members.iter().map(|(kind, path, link)| (*kind, &**path, &**link)).collect();
        let options = generator.options();
        let mut archive = pack(&specs);
        // Without its end marker, the archive is repaired before it is extracted.
        let is_truncated = options.contains("--salvage") && generator.pick(&[false, true]);
        if is_truncated {
            archive.truncate(archive.len() - 1024);
        }
        site.write("archive", archive);
        let target_exists = generator.pick(&[false, true]);
        if target_exists {
            fs::create_dir(site.path(&target)).unwrap();
        }

        let run = site.extract(&format!("archive --to {target} {options}"));

        let case = format!(
            "case {number} of VERITAR_SEED={seed}: {specs:?} {options}, truncated: {is_truncated}, \
             existing target: {target_exists}\n{}",
            run.text
        );
        outside().assert_equals(&before, &case);
        assert!(matches!(run.code, Some(0 | 1 | 3)) && run.report["error"].is_null(), "{case}");
        if run.report["extracted"].is_null() {
            assert!(run.code != Some(0) && site.has(&target) == target_exists, "{case}");
            assert!(!target_exists || site.names(&target).is_empty(), "{case}");
        } else {
            assert!(run.code == Some(0) || options.contains("--salvage"), "{case}");
            assert!(site.staging(&target).iter().all(|name| name.starts_with(STAGING)), "{case}");
            published += 1;
        }
        refused += usize::from(run.problems().contains(&"extract/refused"));
        site.remove(&target);
    }
    println!("{cases} cases with seed {seed}: {published} were published, and {refused} had a refused member");
    assert!(published >= cases / 5 && refused >= cases / 5, "{published} published, {refused} refused");
}

#[test]
fn a_dangerous_member_stops_the_extraction_unless_it_is_salvaged() {
    let site = Site::new();
    site.write("canary", "alive");
    // The last member of each case is refused.
    let cases: [&[Spec<'_>]; 5] = [
        &[('f', "../canary", "")],
        &[('l', "link", ".."), ('f', "link/canary", "")],
        &[('l', "link", ".."), ('h', "second", "link"), ('f', "second/canary", "")],
        &[('h', "second", "../canary")],
        &[('f', "a", ""), ('f', "a/b", "")],
    ];
    for members in cases.into_iter().take(by_tier(2, 5)) {
        site.write("archive", pack(&[members, &[('f', "file", "")]].concat()));
        let ((_, refused, _), accepted) = members.split_last().unwrap();

        let run = site.extract("archive --to target");
        assert_eq!(run.assert(1, &["extract/refused"]).report["findings"][0]["entry"], *refused);
        assert_eq!(site.names("."), ["archive", "canary"]);

        site.extract("archive --to target --salvage").assert(1, &["extract/refused"]);
        let mut expected: Vec<&str> = accepted.iter().map(|(_, path, _)| *path).chain(["file"]).collect();
        expected.sort_unstable();
        assert_eq!(site.files("target"), expected);
        assert_eq!(site.read("canary"), b"alive");
        site.remove("target");
    }
}

#[test]
fn a_member_replaces_an_earlier_link_instead_of_following_it() {
    let site = Site::new();
    site.write("canary", "alive");
    let absolute = site.path("canary").display().to_string();
    site.write("archive", pack(&[('l', "link", &absolute), ('f', "link", ""), ('f', &absolute, "")]));

    site.extract("archive --to target").assert(0, &["extract/left-out"]);

    assert_eq!(site.read("target/link"), b"written");
    assert_eq!(site.read(&format!("target{absolute}")), b"written");
    assert_eq!(site.read("canary"), b"alive");
}

#[test]
fn deep_and_long_paths_need_few_open_files() {
    let site = Site::new();
    // The second path is longer than any that Linux accepts in one call.
    let (deep, long) = ("d/".repeat(by_tier(100, 1000)), format!("{}/", "n".repeat(250)).repeat(40));
    let [deep_file, long_file, long_link, long_second] =
        [(&deep, "file"), (&long, "file"), (&long, "link"), (&long, "second")].map(|(it, name)| format!("{it}{name}"));
    let archive = pack(&[
        ('d', &deep, ""),
        ('f', &deep_file, ""),
        ('d', &long, ""),
        ('f', &long_file, ""),
        ('l', &long_link, "file"),
        ('h', &long_second, &long_file),
    ]);
    site.write("archive", &archive);
    site.write("truncated", &archive[..archive.len() - 1024]);
    let extract = |archive: &str| site.run(&format!("ulimit -n 64; \"$veritar\" extract {archive} --to target"));

    assert_eq!(extract("truncated").code, Some(1));
    assert_eq!(site.names("."), ["archive", "truncated"]);

    extract("archive").assert(0, &NONE);
    let listing = site.run("find target ! -type d -printf '%d %y %n %s %f\\n' | sort -n; rm -r target").text;
    let deepest = format!("{} f 1 7 file", deep.len() / 2 + 1);
    let lines: Vec<&str> = listing.trim().lines().collect();
    assert_eq!(lines, ["41 f 2 7 file", "41 f 2 7 second", "41 l 1 4 link", &deepest]);
}

#[test]
fn a_name_that_is_too_long_matters_only_if_it_is_selected() {
    let site = Site::new();
    site.write("archive", pack(&[('f', &"n".repeat(300), ""), ('f', "file", "")]));

    site.extract("archive --to target").assert(1, &["extract/refused"]);
    site.extract("archive file --to target").assert(0, &NONE);

    assert_eq!(site.files("target"), ["file"]);
}

#[test]
fn no_directories_are_created_for_a_path_beyond_the_depth_limit() {
    if !support::program("strace") {
        return;
    }
    let site = Site::new();
    site.write("archive", pack(&[('f', &format!("{}file", "deep/".repeat(20)), "")]));

    let run = site.run("strace -o trace -e mkdirat \"$veritar\" extract archive --to target --limit path-depth=20");

    assert!(run.code == Some(3) && run.text.contains("path-depth=21"), "{}", run.text);
    assert!(!String::from_utf8(site.read("trace")).unwrap().contains("deep"));
    assert_eq!(site.names("."), ["archive", "trace"]);
}

#[test]
fn a_path_with_400_000_components_is_refused() {
    let site = Site::new();
    site.write("archive", pack(&[('f', &format!("{}file", "a/".repeat(399_999)), "")]));

    let run = site.run("\"$veritar\" extract archive --to target");

    assert!(run.code == Some(3) && run.text.contains("path-depth=400000"), "{}", run.text);
    assert_eq!(site.names("."), ["archive"]);
}
