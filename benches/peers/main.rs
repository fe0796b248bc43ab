//! Compares the run time of veritar with that of tar, bsdtar and gpg on the same archives.
//!
//! `cargo bench --bench peers` measures. `cargo test --benches` runs everything once on small archives and checks that
//! both programs do the same work. See benches/README.md.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "prints a table")]

#[path = "../data/archive.rs"]
mod archive;
mod check;
mod commands;
mod dumps;
mod framing;
mod rows;
mod run;
#[path = "../data/shapes.rs"]
mod shapes;
mod storage;
mod store;
mod table;
#[path = "../data/trees.rs"]
mod trees;
mod ucp;
#[path = "../data/wrap.rs"]
mod wrap;

use std::error::Error;
use std::process::ExitCode;

use rows::{ROWS, Row, Work};
use run::Job;
use store::{FULL, Store, TINY};
use table::{Comparison, Table, Times};

/// The command-line options.
struct Options {
    rows: Vec<&'static Row>,
    runs: usize,
    /// The absolute path of another build of veritar, which replaces the peers.
    other_build: Option<String>,
    is_markdown: bool,
    is_tiny: bool,
}

const USAGE: &str = "usage: cargo bench --bench peers -- [ROW...] [--runs N] [--against PROGRAM] [--markdown]";

fn options() -> Result<Options, String> {
    let mut options = Options { rows: Vec::new(), runs: 7, other_build: None, is_markdown: false, is_tiny: true };
    let mut arguments = std::env::args().skip(1);
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--bench" => options.is_tiny = false,
            "--markdown" => options.is_markdown = true,
            "--runs" => {
                let runs = arguments.next().and_then(|runs| runs.parse().ok()).filter(|&runs| runs > 0);
                options.runs = runs.ok_or("--runs takes a number of at least 1")?;
            }
            "--against" => {
                let path = arguments.next().and_then(|path| std::fs::canonicalize(path).ok());
                let path = path.ok_or("--against takes the path of another build of veritar")?;
                options.other_build = Some(path.display().to_string());
            }
            name => match ROWS.iter().find(|row| row.name == name) {
                Some(row) => options.rows.push(row),
                None => return Err(format!("unknown row {name}; rows: {}", table::names())),
            },
        }
    }
    if options.rows.is_empty() {
        options.rows = ROWS.iter().collect();
    }
    Ok(options)
}

fn main() -> ExitCode {
    let options = match options() {
        Ok(options) => options,
        Err(problem) => {
            eprintln!("{problem}\n{USAGE}");
            return ExitCode::from(2);
        }
    };
    match run_all(&options) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// Runs all rows. Returns whether none of them failed.
fn run_all(options: &Options) -> Result<bool, Box<dyn Error>> {
    let store = Store::open(if options.is_tiny { TINY } else { FULL })?;
    let table = Table { is_markdown: options.is_markdown };
    let ready = options
        .rows
        .iter()
        .map(|row| (*row, installed_peers(row, &store, options)))
        .filter(|(_, peers)| !peers.is_empty());
    let ready: Vec<_> = ready.collect();
    if !options.is_tiny {
        eprintln!("the archives are kept in {}, up to 13 GB for all rows", store.folder.display());
        // All archives are written before the first measurement, because writing slows down reading.
        for (row, _) in &ready {
            row.make_inputs(&store)?;
        }
        table.head(options.runs);
    }
    let mut is_good = true;
    for (row, peers) in &ready {
        if let Err(error) = measure(row, peers, &store, options, table) {
            eprintln!("{}: {error}", row.name);
            is_good = false;
        }
    }
    if options.is_tiny {
        store.remove()?;
    } else {
        table.foot();
    }
    Ok(is_good)
}

/// The other programs of a row that are installed. Prints which ones are missing.
fn installed_peers<'a>(row: &Row, store: &'a Store, options: &Options) -> Vec<Job<'a>> {
    let mut peers = match &options.other_build {
        Some(program) => vec![row.veritar(store).with_program(program)],
        None => row.peers(store),
    };
    peers.retain(|peer| {
        let mut missing: Vec<&str> = peer.missing_programs().collect();
        missing.extend(row.input.program().filter(|name| !wrap::is_installed(name) && !missing.contains(name)));
        if let Work::Use(command) = row.work {
            missing.extend(command.programs.iter().filter(|name| !wrap::is_installed(name)));
        }
        if !missing.is_empty() {
            eprintln!("{}: skipped `{peer}`: not installed: {}", row.name, missing.join(", "));
        }
        missing.is_empty()
    });
    peers
}

/// Checks that the programs of a row do the same work, then measures them in turns.
fn measure(row: &Row, peers: &[Job<'_>], store: &Store, options: &Options, table: Table) -> Result<(), Box<dyn Error>> {
    row.make_inputs(store)?;
    if options.other_build.is_none() {
        for peer in peers {
            check::same_work(row, peer, store)?;
        }
    }
    // The first run is not timed; it measures the memory.
    let veritar = row.veritar(store);
    let memory = veritar.memory()?;
    for peer in peers {
        peer.time()?;
    }
    if options.is_tiny {
        veritar.time()?;
        peers.iter().for_each(|peer| println!("{}: the same work as `{peer}`", row.name));
        return Ok(());
    }
    let mut ours = Times::default();
    let mut theirs: Vec<Times> = peers.iter().map(|_| Times::default()).collect();
    for _ in 0..options.runs {
        ours.0.push(veritar.time()?.as_secs_f64());
        for (peer, times) in peers.iter().zip(&mut theirs) {
            times.0.push(peer.time()?.as_secs_f64());
        }
    }
    for (peer, theirs) in peers.iter().zip(theirs) {
        let ratios = Times(theirs.0.iter().zip(&ours.0).map(|(theirs, ours)| theirs / ours).collect());
        table.line(&Comparison { row, peer: peer.to_string(), ours: &ours, theirs, ratios, memory });
    }
    Ok(())
}
