//! The rows for everyday commands other than `verify` of one archive.

use std::error::Error;

use crate::rows::TARGET;
use crate::run::Job;
use crate::store::Store;

/// A command of veritar, and a shell script that does the same work with other programs.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Use {
    /// Files that are derived from the input of the row.
    inputs: &'static [Derived],
    arguments: &'static str,
    peer: &'static str,
    /// The programs that the scripts need.
    pub(crate) programs: &'static [&'static str],
    /// Shell filters for the output of veritar and of the peer. Their results must be equal.
    results: [&'static str; 2],
}

/// A name, and a script that writes it as `$NEW`.
type Derived = (&'static str, &'static str);

const TAR: Derived =
    ("last.tar", "cp system.tar $NEW; mkdir -p zzz; echo the last member > zzz/last.txt; tar -rf $NEW zzz/last.txt");
const GZIP: Derived = ("last.tar.gz", "gzip < last.tar > $NEW");
const WEEK: Derived =
    ("week", "mkdir $NEW; for day in 1 2 3 4 5 6 7; do cp last.tar.gz $NEW/2026-06-0$day.tar.gz; done");
const ZIP: Derived = ("last.zip", "bsdtar --format zip -cf $NEW @last.tar");
const YEAR: Derived = (
    "year",
    "mkdir -p $NEW site; for number in $(seq 1000); do mkdir -p site/$number; echo $number > site/$number/page; done
     find site -exec touch -d '2 years ago' {} +
     for age in $(seq $NIGHTS -1 1); do
         NO_FAKE_STAT=1 faketime \"$age days ago\" \"$VERITAR\" backup files site --to $NEW --unencrypted --quiet
     done",
);

const CONTENT: [&str; 2] = ["cksum"; 2];

/// veritar is slower here, because it compares the header of every member with the central directory.
pub(crate) const CAT_ZIP: Use = Use {
    inputs: &[TAR, ZIP],
    arguments: "cat last.zip zzz/last.txt",
    peer: "unzip -p last.zip zzz/last.txt",
    programs: &["bsdtar", "unzip"],
    results: CONTENT,
};

/// Finds the last member by its file name alone.
pub(crate) const CAT_NAME: Use = Use {
    inputs: &[TAR, GZIP],
    arguments: "cat last.tar.gz last.txt",
    peer: "igzip -dc last.tar.gz | tar -xO --wildcards '*/last.txt'",
    programs: &["igzip"],
    results: CONTENT,
};

/// A later copy of the member would replace it, so the output of veritar begins only when the archive has ended.
pub(crate) const CAT_LARGE: Use = Use {
    inputs: &[("dump.tar.gz", "tar -czf $NEW copy.sql")],
    arguments: "cat dump.tar.gz copy.sql",
    peer: "igzip -dc dump.tar.gz | tar -xO copy.sql",
    programs: &["igzip"],
    results: CONTENT,
};

/// Both programs use all cores, and veritar also checks the members. The same holds for [`VERIFY_BZIP2`].
pub(crate) const VERIFY_WEEK: Use = Use {
    inputs: &[TAR, GZIP, WEEK],
    arguments: "verify --allow-unknown --quiet week",
    peer: "ls week/* | xargs -P$(nproc) -I@ sh -c 'igzip -dc @ | tar -t'",
    programs: &["igzip"],
    results: ["cat; echo 7", "grep -c zzz/last.txt"],
};

pub(crate) const VERIFY_BZIP2: Use = Use {
    inputs: &[TAR, ("last.tar.bz2", "lbzip2 < last.tar > $NEW")],
    arguments: "verify --allow-unknown --quiet last.tar.bz2",
    peer: "lbzip2 -dc last.tar.bz2 | tar -t",
    programs: &["lbzip2"],
    results: ["cat; \"$VERITAR\" list --format names last.tar.bz2 | wc -l", "wc -l"],
};

pub(crate) const BACKUP_GZIP: Use = Use {
    inputs: &[],
    arguments: "backup files system --to backups --unencrypted --compress gzip --quiet",
    peer: "tar -c system | pigz > backups/peer.tar.gz && sync backups/peer.tar.gz",
    programs: &["pigz"],
    results: ["cat; tar -tzf backups/*.gz | sort | cksum"; 2],
};

/// Reads a year of nightly backups. veritar parses every receipt, whereas grep stops at the verdict.
pub(crate) const STATUS: Use = Use {
    inputs: &[YEAR],
    arguments: "status year --max-age 9999d",
    peer: "grep -m1 '\"verdict\"' year/*.json",
    programs: &["faketime"],
    results: ["cat > /dev/null; echo $NIGHTS", "grep -c pass"],
};

pub(crate) const OBJECTS: Use = Use {
    inputs: &[],
    arguments: "list --objects --format names images.tar.gz",
    peer: "igzip -dc images.tar.gz | tar -t --wildcards '*/tags/*/current/link'",
    programs: &["igzip"],
    results: ["grep -c :", "wc -l"],
};

const PROGRAM: &str = env!("CARGO_BIN_EXE_veritar");

impl Use {
    pub(crate) fn veritar<'a>(&self, store: &'a Store) -> Job<'a> {
        let line: Vec<&str> = [PROGRAM].into_iter().chain(self.arguments.split(' ')).collect();
        Job::new(store).into_folder(TARGET).pipe(&line)
    }

    pub(crate) fn peer<'a>(&self, store: &'a Store) -> Job<'a> {
        Job::new(store).into_folder(TARGET).pipe(&["sh", "-c", self.peer])
    }

    /// Writes the derived files, unless they exist.
    pub(crate) fn make_inputs(&self, store: &Store) -> Result<(), Box<dyn Error>> {
        for (name, script) in self.inputs.iter().filter(|(name, _)| !store.folder.join(name).exists()) {
            eprintln!("making {name}");
            let script = format!("set -e; NEW={name}.part; rm -rf $NEW; {script}; mv $NEW {name}");
            with_script(Job::new(store), &script, store).output()?;
        }
        Ok(())
    }

    /// Returns the filtered output of veritar and of the peer.
    pub(crate) fn results(&self, store: &Store) -> Result<[String; 2], Box<dyn Error>> {
        let ours = with_script(self.veritar(store), self.results[0], store).output()?;
        let theirs = with_script(self.peer(store), self.results[1], store).output()?;
        Ok([String::from_utf8(ours)?, String::from_utf8(theirs)?])
    }
}

fn with_script<'a>(job: Job<'a>, script: &str, store: &Store) -> Job<'a> {
    job.pipe(&["env", &format!("VERITAR={PROGRAM}"), &format!("NIGHTS={}", store.nights()), "sh", "-c", script])
}
