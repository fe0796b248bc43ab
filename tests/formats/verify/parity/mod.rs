//! PAR2 files: those of `par2` are read by veritar, and those of veritar by `par2`.

mod backup;
mod invalid;

use std::io::Cursor;
use std::path::PathBuf;

use support::launch::wrapper;
use support::{by_tier, program};
use veritar_io::ArchivePath;
use veritar_verify::{Parity, ParityAssessment, ParityError};

/// The block size of the sets that `par2` makes here.
const BLOCK: usize = 1000;

/// Bytes without repetitions.
pub fn noise(seed: &str, bytes: usize) -> Vec<u8> {
    let mut noise = vec![0; bytes];
    blake3::Hasher::new().update(seed.as_bytes()).finalize_xof().fill(&mut noise);
    noise
}

pub struct Folder(tempfile::TempDir);

impl Folder {
    pub fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    /// With the file `one`, and 6 recovery blocks for it in three volumes. `None` without par2.
    fn with_set(content: &[u8]) -> Option<Self> {
        program("par2").then(|| {
            let folder = Self::new();
            folder.write("one", content);
            folder.shell("par2 create -s1000 -c6 one");
            folder
        })
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub fn read(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.path(name)).unwrap()
    }

    pub fn write(&self, name: &str, content: &[u8]) {
        std::fs::write(self.path(name), content).unwrap();
    }

    /// Inverts the bytes at these offsets.
    pub fn damage(&self, name: &str, offsets: impl IntoIterator<Item = usize>) {
        self.write(name, &inverted(&self.read(name), offsets));
    }

    /// The exit code and all output of a script, in which `veritar` is the program.
    pub fn run(&self, script: &str) -> (i32, String) {
        let mut shell = wrapper("sh");
        shell.args(["-e", "-c", script]).env("PATH", support::launch::path_with_veritar()).current_dir(self.0.path());
        let output = shell.output().unwrap();
        (output.status.code().unwrap(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
    }

    pub fn shell(&self, script: &str) -> String {
        let (code, text) = self.run(script);
        assert_eq!(code, 0, "{script}: {text}");
        text
    }

    fn parity(&self, name: &str) -> Result<Option<Parity>, ParityError> {
        Parity::for_archive(&ArchivePath::File(self.path(name)))
    }

    fn mend(&self, name: &str, damaged: &[u8]) -> Result<(ParityAssessment, Vec<u8>), ParityError> {
        let mut out = Cursor::new(Vec::new());
        let assessment = self.parity(name)?.expect("PAR2 files").repair(damaged, &mut out)?;
        Ok((assessment, out.into_inner()))
    }
}

fn inverted(content: &[u8], offsets: impl IntoIterator<Item = usize>) -> Vec<u8> {
    let mut content = content.to_vec();
    offsets.into_iter().for_each(|offset| content[offset] ^= 0xff);
    content
}

#[test]
fn each_kind_of_damage_costs_only_the_blocks_that_it_touches() {
    let a = noise("one", 40 * BLOCK + 123);
    let Some(folder) = Folder::with_set(&a) else {
        return;
    };
    let (many, few) = (noise("inserted", 2500), &b"xyz"[..]);
    for (what, damaged, blocks) in [
        ("nothing", a.clone(), 0),
        ("first and last byte", inverted(&a, [0, a.len() - 1]), 2),
        ("as many as can be replaced", inverted(&a, [999, 1000, 7500, 20_000, 20_999, 21_000, 39_999]), 6),
        ("truncated", a[..36_500].to_vec(), 5),
        ("start lost", a[1500..].to_vec(), 2),
        ("one byte lost", [&a[..5500], &a[5501..]].concat(), 1),
        ("blocks lost", [&a[..5000], &a[8000..]].concat(), 3),
        ("inserted in a block", [&a[..5500], &many, &a[5500..]].concat(), 1),
        ("inserted between blocks", [&a[..5000], few, &a[5000..]].concat(), 0),
        ("appended", [&a, few].concat(), 0),
        ("prepended and appended", [few, &a, few].concat(), 0),
        ("halves swapped", [&a[20_500..], &a[..20_500]].concat(), 1),
        ("moved, and overwritten", inverted(&[&a[..500], &a[507..]].concat(), [10_500, 39_500]), 3),
    ] {
        let (assessment, mended) = folder.mend("one", &damaged).unwrap_or_else(|error| panic!("{what}: {error}"));
        assert!(mended == a, "{what}");
        let ParityAssessment { damaged_blocks, recovery_blocks, is_intact, .. } = assessment;
        assert_eq!((damaged_blocks, assessment.blocks, recovery_blocks), (blocks, 41, 6), "{what}");
        assert_eq!(is_intact, what == "nothing", "{what}");
    }
    for (damaged, lacking) in [(inverted(&a, (0..7).map(|block| block * BLOCK)), 1), (Vec::new(), 35)] {
        let Err(ParityError::NotEnough(assessment)) = folder.mend("one", &damaged) else { panic!("mended") };
        assert_eq!(assessment.lacking_blocks(), lacking);
    }
}

/// A tar has many zeros, which match at any offset.
#[test]
fn blocks_that_moved_are_found_between_zeros() {
    let a = [noise("one", 3000), vec![0; 5000], noise("two", 1000), vec![0; 4000], noise("c", 2000), vec![0; 2500]]
        .concat();
    let Some(folder) = Folder::with_set(&a) else { return };
    for damaged in [[&a[..2500], &a[2507..]].concat(), [&a[..2500], &[1; 300], &a[2500..15_000]].concat()] {
        let (assessment, mended) = folder.mend("one", &damaged).unwrap();
        assert!(mended == a && assessment.damaged_blocks == 1, "{assessment}");
    }
}

#[test]
fn no_block_that_is_still_there_counts_as_damaged() {
    let part = |number: usize| if number % 3 == 1 { vec![0; 2300] } else { noise(&number.to_string(), 1700) };
    let original: Vec<u8> = (0..9).flat_map(part).take(17 * BLOCK).collect();
    let Some(folder) = Folder::with_set(&original) else { return };
    let parity = folder.parity("one").unwrap().unwrap();
    for round in 0..by_tier(20, 2000) {
        let mut damaged = original.clone();
        for [high, low, lost, added] in
            noise(&round.to_string(), 12).as_chunks().0.iter().map(|edit| edit.map(usize::from))
        {
            let start = (high * 256 + low) % damaged.len();
            let new = if added % 2 == 0 { vec![0; added * 5] } else { noise("new", added * 5) };
            damaged.splice(start..damaged.len().min(start + lost * 4), new);
        }
        let lost = original.chunks(BLOCK).filter(|block| memchr::memmem::find(&damaged, block).is_none()).count();
        let mut out = Cursor::new(Vec::new());
        let assessment = parity.repair(&damaged, &mut out).unwrap_or_else(|error| panic!("{round}: {error}"));
        // Zeros are assumed after the end.
        assert!(assessment.damaged_blocks <= lost && out.into_inner() == original, "{round}: {lost}, {assessment}");
    }
}

#[test]
fn damaged_and_renamed_par2_files_give_what_they_still_have() {
    let a = noise("one", 40 * BLOCK);
    let Some(folder) = Folder::with_set(&a) else { return };
    // No index, the first block damaged, the length of the second, and a volume that has moved.
    folder.shell("rm one.par2");
    folder.damage("one.vol0+1.par2", [500]);
    folder.damage("one.vol1+2.par2", [9]);
    folder.write("one.vol3+3.par2", &[b"PAR2\0PKT!", &folder.read("one.vol3+3.par2")[..]].concat());
    let damaged = inverted(&a, [0, 10_000, 20_000, 30_000]);
    let (assessment, mended) = folder.mend("one", &damaged).unwrap();
    assert!(mended == a && assessment.recovery_blocks == 4, "{assessment}");

    folder.shell("for file in one*; do mv $file two${file#one}; done");
    assert!(folder.mend("two", &damaged).unwrap().1 == a);
    assert!(folder.parity("three").unwrap().is_none());
}

#[test]
fn sets_may_cover_several_files() {
    if !program("par2") {
        return;
    }
    let folder = Folder::new();
    let [a, b, c] = [("one", 10_500), ("two", 7001), ("three", 1500)].map(|(name, bytes)| noise(name, bytes));
    folder.shell("mkdir below");
    [("one", &a), ("two", &b), ("below/three", &c), ("other", &noise("other", 1500))]
        .iter()
        .for_each(|(name, content)| folder.write(name, content));
    // The second set is named after one of its files.
    for create in ["all.par2 one two below/three; rm all.par2", "one.par2 one two below/three"] {
        folder.write("one", &a);
        folder.write("below/three", &c);
        folder.shell(&format!("rm -f *.par2; par2 create -s1000 -c4 {create}"));
        assert!(folder.parity("other").unwrap().is_none());
        folder.damage("one", [3]);
        folder.shell("rm below/three");
        let (assessment, mended) = folder.mend("two", &inverted(&b, [7000])).unwrap();
        assert!(mended == b && (assessment.damaged_blocks, assessment.damaged_elsewhere) == (1, 3), "{assessment}");
        assert!(matches!(folder.mend("two", &inverted(&b, [0, 7000])), Err(ParityError::NotEnough(_))));
    }
}

#[test]
fn set_of_an_earlier_file_with_the_same_name_is_not_used() {
    let Some(folder) = Folder::with_set(&noise("old", 3000)) else {
        return;
    };
    let a = noise("new", 9000);
    folder.write("one", &a);
    folder.shell("par2 create -s1000 -c1 new.par2 one");
    assert!(folder.mend("one", &inverted(&a, [0])).unwrap().1 == a);
}
