//! The claims of `repair` are true for generated damage: `REPAIRED` means that every member is there and right, and a
//! proved member is right. The test knows the original, and parses tar itself to find the damage that leaves no trace.

use std::collections::BTreeMap;
use std::io::{Cursor, Read as _};

use support::{by_tier, scratch, whole, with_programs};
use veritar_core::{Condition, KnownSecrets, Secret};
use veritar_io::ArchivePath;
use veritar_verify::{
    Archive, ArchiveReader, Certainty, ExpectedMembers, ReadOptions, Recovered, RepairChange, RepairRequest, Repaired,
    repair,
};

use super::PASSPHRASE;
use super::stack::{Case, Damage, Layer, Members};

const BLOCK: usize = 512;

fn secrets() -> KnownSecrets {
    KnownSecrets { passphrases: vec![Secret::new(PASSPHRASE.to_vec())], ..KnownSecrets::default() }
}

/// The files that extracting `file` leaves, according to the `tar` crate.
fn extracted(file: &[u8]) -> Members {
    let options = ReadOptions { threads: 1, ..ReadOptions::default() };
    let reader = ArchiveReader::open(Archive::from_source("", whole(file)), &options, &mut secrets()).unwrap();
    let mut tar = Vec::new();
    reader.copy_to(&mut tar).unwrap().into_unverified().unwrap();

    let mut archive = tar::Archive::new(&tar[..]);
    archive.set_ignore_zeros(true);
    let mut members = Members::new();
    for mut entry in archive.entries().unwrap().map_while(Result::ok) {
        let mut content = Vec::new();
        entry.read_to_end(&mut content).unwrap();
        members.insert(String::from_utf8_lossy(&entry.path_bytes()).into_owned(), content);
    }
    members
}

/// The size in the header that `input` starts with, if its checksum is right.
fn member_size(input: &[u8]) -> Option<usize> {
    let header = tar::Header::from_byte_slice(input.get(..BLOCK)?);
    let mut corrected = header.clone();
    corrected.set_cksum();
    (header.cksum().ok()? == corrected.cksum().ok()?).then(|| header.entry_size().unwrap() as usize)
}

/// The input after the member that it starts with, if that is complete and its padding is zero.
fn after_member(input: &[u8]) -> Option<&[u8]> {
    let size = member_size(input)?;
    let (member, rest) = input.split_at_checked(BLOCK + size.next_multiple_of(BLOCK))?;
    member[BLOCK + size..].iter().all(|byte| *byte == 0).then_some(rest)
}

/// Whether nothing in `tar` shows damage. Bytes after the end-of-archive marker belong to no member.
fn looks_intact(mut tar: &[u8]) -> bool {
    while let Some(rest) = after_member(tar) {
        tar = rest;
    }
    tar.starts_with(&[0; BLOCK])
}

/// Whether `tar` has a member with this content, and with a header or an end-of-archive marker in place after it.
fn has_intact_looking_member(tar: &[u8], content: &[u8]) -> bool {
    let starts = memchr::memmem::find_iter(tar, b"ustar").filter_map(|magic| magic.checked_sub(257));
    starts.map(|start| &tar[start..]).any(|member| {
        let is_followed = |rest: &[u8]| member_size(rest).is_some() || rest.iter().take(BLOCK).all(|byte| *byte == 0);
        member_size(member) == Some(content.len())
            && member[BLOCK..].starts_with(content)
            && after_member(member).is_some_and(is_followed)
    })
}

/// Repairs the file of a case. Returns the status, or the claim that is false.
fn check(case: &Case) -> Result<&'static str, String> {
    let directory = scratch();
    let path = directory.path().join("archive");
    std::fs::write(&path, &case.file).unwrap();
    let request = RepairRequest {
        keeps_layers: true,
        archive: &ArchivePath::File(path),
        volumes: &[],
        records: Vec::new(),
        expected: ExpectedMembers::default(),
        options: &ReadOptions { threads: 1, ..ReadOptions::default() },
        progress: &|_| (),
    };
    let result =
        repair(&request, &mut secrets(), &|| Ok(Cursor::new(Vec::new()))).map_err(|error| error.to_string())?;

    let (status, file, places) = match result.result {
        Repaired::Intact { is_checked: true } => ("intact", case.file.clone(), Vec::new()),
        Repaired::Written { file, change, certainty } => {
            let places = if let RepairChange::Members(new) = change { new.members } else { Vec::new() };
            let status = match certainty {
                Certainty::Proved => "repaired",
                Certainty::Probable => "probably repaired",
                Certainty::Partial => "salvaged",
            };
            (status, file.into_inner(), places)
        }
        _ => ("no claim", Vec::new(), Vec::new()),
    };
    let files = if file.is_empty() { Members::new() } else { extracted(&file) };
    let has_all = case.members.iter().all(|(name, content)| files.get(name) == Some(content));

    let leaves_no_trace = case.unchecked_tar.as_deref().is_some_and(looks_intact);
    if matches!(status, "intact" | "repaired") && !has_all && !leaves_no_trace {
        return Err(format!("{status}, but members are wrong or missing"));
    }
    let can_be_undone = case.damages.iter().all(|(_, damage)| matches!(damage, Damage::LineFeeds | Damage::Greeting));
    if case.damages.len() == 1 && can_be_undone && !has_all {
        return Err(format!("{status}, but the damage can be undone"));
    }
    for member in places.iter().filter_map(Recovered::member).filter(|member| member.condition == Condition::Proved) {
        let name = String::from_utf8_lossy(&member.path).into_owned();
        let original_name =
            member.original_path.as_ref().map_or(name.clone(), |path| String::from_utf8_lossy(path).into_owned());
        let content = files.get(&name).ok_or(format!("{name} is proved, but not extracted"))?;
        let leaves_no_trace = case.unchecked_tar.as_ref().is_some_and(|tar| has_intact_looking_member(tar, content));
        if case.members.get(&original_name) != Some(content) && !leaves_no_trace {
            return Err(format!("{name} is proved, but wrong"));
        }
    }
    Ok(status)
}

#[test]
fn repaired_and_proved_are_never_wrong() {
    let layers = Layer::available();
    // `VERITAR_REPAIR_SEEDS=100..101` repeats one case, and writes its file to the temporary directory.
    let chosen = std::env::var("VERITAR_REPAIR_SEEDS").ok().map(|seeds| {
        let (first, end) = seeds.split_once("..").unwrap();
        first.parse().unwrap()..end.parse().unwrap()
    });
    let seeds = chosen.clone().unwrap_or(0..by_tier(40, 6000));

    let try_seed = |seed| {
        let case = Case::generate(seed, &layers);
        check(&case).map_err(|claim| {
            if chosen.is_some() {
                std::fs::write(std::env::temp_dir().join(format!("repair-case-{seed}")), &case.file).unwrap();
            }
            format!("seed {seed}: {claim}; {:?}, {:?}", case.layers, case.damages)
        })
    };

    // This is the longest nightly test, so it uses all processors.
    let threads = std::thread::available_parallelism().unwrap().get();
    let try_share = |thread: usize| seeds.clone().skip(thread).step_by(threads).map(try_seed).collect::<Vec<_>>();
    let results: Vec<_> = std::thread::scope(|scope| {
        let workers: Vec<_> =
            (0..threads).map(|thread| scope.spawn(with_programs(move || try_share(thread)))).collect();
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).collect()
    });

    let (mut statuses, mut false_claims) = (BTreeMap::<&str, usize>::new(), Vec::new());
    for result in results {
        match result {
            Ok(status) => *statuses.entry(status).or_default() += 1,
            Err(claim) => false_claims.push(claim),
        }
    }
    println!("{statuses:?}");
    assert!(false_claims.is_empty(), "{}", false_claims.join("\n"));
    // A repair that never claims anything would pass, too.
    let (repaired, salvaged) = by_tier((1, 15), (3, 30));
    assert!(chosen.is_some() || statuses["repaired"] >= repaired && statuses["salvaged"] >= salvaged, "{statuses:?}");
}
