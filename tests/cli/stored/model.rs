//! Changes a directory at random between questions.

use support::random::Random;
use support::shell::Shell;
use support::{by_tier, is_nightly};

use super::ask;

/// Each archive is written from the directory `site`. Plain tars nearly always have the same size.
const FORMATS: [(&str, &str); 4] =
    [("tar", "tar -cf"), ("tar", "tar --format=posix -cf"), ("tar.gz", "tar -czf"), ("tar.gz", "tar -g snapshot -czf")];

const FILES: [&str; 5] = ["app.yml", "etc/app.yml", "etc/key", "App.YML", "b\u{fc}ro.txt"];

struct Shelf {
    shell: Shell,
    random: Random,
    /// The archive that the last change has overwritten without a new modification time.
    disguised: Option<String>,
}

impl Shelf {
    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.random.below(choices.len())].clone()
    }

    fn archive(&mut self) -> String {
        let archives = self.shell.ok("ls b/*");
        self.pick(&archives.lines().collect::<Vec<_>>()).to_owned()
    }

    /// Returns a script that changes the site, and then the directory of archives.
    fn change(&mut self) -> String {
        let (file, content) = (self.pick(&FILES), self.random.below(3));
        let edit = self.pick(&["rm -f FILE", "echo CONTENT > FILE", "echo CONTENT > FILE; ln -f FILE site/link"]);
        let edit = edit.replace("FILE", &format!("site/{file}")).replace("CONTENT", &content.to_string());

        let (suffix, write) = self.pick(&FORMATS);
        let (old, new) = (self.archive(), format!("b/site-2030-01-0{}.{suffix}", 1 + self.random.below(6)));
        // An audit would report such a file as decayed, which no command can know without the results.
        let touch = self.disguised.take().map(|archive| format!("touch {archive}; ")).unwrap_or_default();
        let change = match self.random.below(9) {
            0..=2 => format!("{write} {new} site"),
            // Only the change time shows that the file has been overwritten.
            3 => {
                self.disguised = Some(old.clone());
                format!("touch -r {old} time; {write} {old} site; touch -r time {old}")
            }
            4 => format!("[ {old} = {new} ] || mv {old} {new}"),
            5 => format!("[ $(ls b | wc -l) = 1 ] || rm {old}"),
            6 => format!("truncate -s /2 {old}; truncate -s -{} {old}", self.random.below(600)),
            7 => format!("printf x | dd of={old} bs=1 seek={} conv=notrunc status=none", self.random.below(200)),
            _ => "veritar audit b --results r > /dev/null || true".to_owned(),
        };
        format!("{touch}{edit}; {change}")
    }

    fn question(&mut self) -> String {
        match self.random.below(7) {
            0 | 1 => format!("find {} b --format json", self.pick(&FILES)),
            2 => format!("find {} b", self.pick(&["'*.yml' -i", "app", "'**' --max-size 2", "--digest 4355a46b"])),
            3 => format!("list b --format {}", self.pick(&["text", "jsonl --hash sha256", "csv"])),
            4 => format!("list {} --format json", self.archive()),
            _ => format!("diff {} {} --format json", self.archive(), self.archive()),
        }
    }
}

#[test]
fn stored_answers_follow_every_change() {
    let first_seed = if is_nightly() { u64::from(std::process::id()) } else { 1 };
    for seed in first_seed..first_seed + by_tier(1, 10) {
        let shell = Shell::new("mkdir -p b site/etc; echo 1 > site/app.yml; tar -cf b/site-2030-01-01.tar site");
        let mut shelf = Shelf { shell, random: Random::new(seed), disguised: None };
        let mut stored_answers = 0;
        for _ in 0..by_tier(40, 150) {
            let (change, shell) = (shelf.change(), &shelf.shell);
            println!("seed {seed}: {change}");
            shell.ok(&change);
            let question = shelf.question();
            stored_answers += ask(&shelf.shell, &question);
        }
        assert!(stored_answers >= 10, "seed {seed}: only {stored_answers} answers came from the results");
    }
}
