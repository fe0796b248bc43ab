//! Measures the cost of each stage in instructions per byte and per entry, and whether it is linear in the archive
//! size.
//!
//! veritar runs with one thread under callgrind on archives of three sizes, and a line is fitted through the counts.
//! The largest error of that line would be large if a stage took more than twice as long for twice the data. The four
//! tables show:
//!
//! 1. The cost of a plain archive. The rows for `verify` include the content digest and the rules.
//! 2. The cost of each file with the default options.
//! 3. The additional cost of a layer, per byte of its output.
//! 4. The cost of OpenPGP around other layers. If "counted / expected" is 1, the costs add up and do not multiply.
//!
//! The counts do not depend on other load. They exclude waiting, memory access times, and the work of further threads,
//! such as prefetching pages in `list`. valgrind emulates a processor without SHA, VAES and AVX-512 instructions, so
//! hashing and decryption are counted in their slower versions.
//!
//! `cargo test --benches` only tests the fitting.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "prints a table")]

#[path = "../data/archive.rs"]
mod archive;
mod count;
mod fit;
#[path = "../data/shapes.rs"]
mod shapes;
#[path = "../data/trees.rs"]
mod trees;
#[path = "../data/wrap.rs"]
#[expect(dead_code, reason = "only the benchmark `peers` uses age and zip")]
mod wrap;

use std::collections::HashMap;
use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use count::Work;
use fit::{Line, Point};
use trees::Tree;
use wrap::{Gpg, Wrapper};

/// Number of members of the archives with large members, and with small members.
const LARGE: [u64; 3] = [8, 16, 32];
const SMALL: [u64; 3] = [1_000, 2_000, 4_000];
const PLAIN: Work = Work::Verify("none");

/// OpenPGP without compression, and with a cheap key derivation, whose cost does not depend on the size.
const OPENPGP: Wrapper = Wrapper::Gpg(Gpg { deflated: false, piped: true, octets: 1 << 20 });

fn main() -> ExitCode {
    let result = if !std::env::args().any(|argument| argument == "--bench") {
        fit::check().map_err(Into::into).map(|()| println!("the fitting is correct"))
    } else if !wrap::is_installed("valgrind") {
        println!("skipped: valgrind is not installed");
        Ok(())
    } else {
        Costs::new().and_then(|mut costs| costs.all())
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// The folder with the archives, and the results so far.
struct Costs {
    folder: PathBuf,
    counted: HashMap<(String, Work), u64>,
}

/// A generated archive.
#[derive(Debug, Clone)]
struct TestArchive {
    name: String,
    content_bytes: usize,
    entries: u64,
}

impl Costs {
    fn new() -> Result<Self, Box<dyn Error>> {
        let target = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().ok_or("no target folder")?;
        let folder = target.join("costs");
        if folder.exists() {
            std::fs::remove_dir_all(&folder)?;
        }
        wrap::prepare(&folder)?;
        Ok(Self { folder, counted: HashMap::new() })
    }

    fn all(&mut self) -> Result<(), Box<dyn Error>> {
        println!(
            "Instructions of veritar {}, one thread, counted by valgrind. valgrind does not support SHA, VAES and AVX-512\n\
             instructions, so that hashing and decryption run without them.\n",
            env!("CARGO_PKG_VERSION")
        );
        let mut large = Vec::new();
        for count in LARGE {
            large.push(self.plain(format!("large-{count}.tar"), shapes::large(count).collect())?);
        }
        let mut all = large.clone();
        for count in SMALL {
            all.push(self.plain(format!("small-{count}.tar"), shapes::small(count).collect())?);
        }
        self.stages(&all)?;
        self.trees()?;
        self.layers(&large)?;
        std::fs::remove_dir_all(&self.folder)?;
        Ok(())
    }

    fn plain(&self, name: String, sizes: Vec<usize>) -> Result<TestArchive, Box<dyn Error>> {
        let (content_bytes, entries) = (sizes.iter().sum(), sizes.len() as u64);
        std::fs::write(self.folder.join(&name), archive::write(Vec::new(), sizes.into_iter(), shapes::path)?)?;
        Ok(TestArchive { name, content_bytes, entries })
    }

    /// Prints the costs for a plain archive, per byte and per entry.
    fn stages(&mut self, archives: &[TestArchive]) -> Result<(), Box<dyn Error>> {
        println!("| stage | start | per byte of content | per entry | largest error |\n|---|---|---|---|---|");
        let works = [
            ("list", Work::List),
            ("verify --hash none", PLAIN),
            ("verify --hash sha256", Work::Verify("sha256")),
            ("verify --hash blake3", Work::Verify("blake3")),
        ];
        for (name, work) in works {
            let mut points = Vec::new();
            for archive in archives {
                let sum = self.count(work, &archive.name)?;
                points.push(Point { amounts: vec![archive.content_bytes as f64, archive.entries as f64], sum });
            }
            let line = Line::through(&points).ok_or("the archives are too similar")?;
            let [start, byte, entry] = line.costs[..] else { return Err("no line through bytes and entries".into()) };
            println!("| {name} | {start:.0} | {byte:.2} | {entry:.0} | {:.1} % |", line.worst * 100.0);
        }
        println!();
        Ok(())
    }

    /// Prints the costs of a run with the default options, per file of each kind of tree.
    fn trees(&mut self) -> Result<(), Box<dyn Error>> {
        println!("| default options | start | per file | largest error |\n|---|---|---|---|");
        for (name, tree) in [("json", Tree::Json), ("notes", Tree::Notes), ("system", Tree::System)] {
            let mut points = Vec::new();
            for count in SMALL {
                let file = format!("{name}-{count}.tar");
                std::fs::write(self.folder.join(&file), tree.write(Vec::new(), count)?)?;
                points.push(Point { amounts: vec![count as f64], sum: self.count(Work::Defaults, &file)? });
            }
            let line = Line::through(&points).ok_or("the archives are too similar")?;
            println!("| {name} | {:.0} | {:.0} | {:.1} % |", line.costs[0], line.costs[1], line.worst * 100.0);
        }
        println!();
        Ok(())
    }

    /// Prints the additional costs of a layer per byte of its output; then those of nested layers.
    fn layers(&mut self, archives: &[TestArchive]) -> Result<(), Box<dyn Error>> {
        println!("| layer | start | per byte of output | largest error |\n|---|---|---|---|");
        let plain: Vec<String> = archives.iter().map(|archive| archive.name.clone()).collect();
        let zipped = self.layer("gzip", Wrapper::Gzip, &plain)?.0;
        let twice = self.layer("gzip around gzip", Wrapper::Gzip, &zipped)?.0;
        self.layer("zstd", Wrapper::Zstd, &plain)?;
        self.layer("xz", Wrapper::Xz, &plain)?;
        let (sealed, openpgp) = self.layer("OpenPGP, AES-256, not compressed", OPENPGP, &plain)?;
        let Some(openpgp) = openpgp else { return Ok(()) };
        println!(
            "\nOpenPGP around other layers. Expected: the cost of the content, plus that of OpenPGP from the table above.\n\n\
             | content | bytes | expected | counted | counted / expected |\n|---|---|---|---|---|"
        );
        for (name, inner) in [("gzip", &zipped), ("gzip around gzip", &twice), ("OpenPGP", &sealed)] {
            for inside in inner {
                let bytes = self.bytes(inside)?;
                let expected = self.count(PLAIN, inside)? + openpgp.at(&[bytes]);
                let outside = self.wrap(OPENPGP, inside)?;
                let counted = self.count(PLAIN, &outside)?;
                println!("| {name} | {bytes:.0} | {expected:.0} | {counted:.0} | {:.3} |", counted / expected);
            }
        }
        Ok(())
    }

    /// Wraps each archive in a layer and prints the fitted costs. Returns the names of the new archives and the fit.
    fn layer(
        &mut self,
        name: &str,
        wrapper: Wrapper,
        inner: &[String],
    ) -> Result<(Vec<String>, Option<Line>), Box<dyn Error>> {
        if let Some(program) = wrapper.program().filter(|program| !wrap::is_installed(program)) {
            println!("| {name} | skipped: {program} is not installed | | |");
            return Ok((Vec::new(), None));
        }
        let mut outer = Vec::new();
        let mut points = Vec::new();
        for inside in inner {
            let outside = self.wrap(wrapper, inside)?;
            let sum = self.count(PLAIN, &outside)? - self.count(PLAIN, inside)?;
            points.push(Point { amounts: vec![self.bytes(inside)?], sum });
            outer.push(outside);
        }
        let line = Line::through(&points).ok_or("the archives are too similar")?;
        println!("| {name} | {:.0} | {:.2} | {:.1} % |", line.costs[0], line.costs[1], line.worst * 100.0);
        Ok((outer, Some(line)))
    }

    fn wrap(&self, wrapper: Wrapper, inside: &str) -> Result<String, Box<dyn Error>> {
        let suffix = match wrapper {
            Wrapper::Gzip => "gz",
            Wrapper::Zstd => "zst",
            Wrapper::Xz => "xz",
            Wrapper::Age => "age",
            Wrapper::Zip | Wrapper::ZipPassword => "zip",
            Wrapper::OpenSsl => "enc",
            Wrapper::Gpg(_) => "gpg",
        };
        let outside = format!("{inside}.{suffix}");
        wrapper.wrap(&self.folder, inside, &outside)?;
        Ok(outside)
    }

    fn bytes(&self, name: &str) -> Result<f64, Box<dyn Error>> {
        Ok(std::fs::metadata(self.folder.join(name))?.len() as f64)
    }

    /// The same work on the same archive is counted once.
    fn count(&mut self, work: Work, name: &str) -> Result<f64, Box<dyn Error>> {
        let key = (name.to_owned(), work);
        if let Some(&counted) = self.counted.get(&key) {
            return Ok(counted as f64);
        }
        let counted = count::instructions(&self.folder, work, name)?;
        self.counted.insert(key, counted);
        Ok(counted as f64)
    }
}
