//! Salvaging of any input stays within its limits, and gives a tar that can be read.

use bytes::Bytes;
use veritar_archive::SkipAllSink;
use veritar_archive::tar::RawHeader;
use veritar_core::{KnownSecrets, Limits};
use veritar_envelope::{ArchiveFit, Effort, Proof, SalvageContext, Salvaged, TrustPolicy, Unwrapped, open_salvaged};
use veritar_verify::{
    Archive, ArchiveReader, ExpectedMembers, ReadOptions, Recovered, assess_members, walk, write_salvaged_tar,
};

use crate::pieces::whole;
use crate::{limits, secrets_for};

const RATIO: u64 = 20;
const TEMPORARY_BYTES: u64 = 1 << 20;
const WORK_BYTES: u64 = 2 << 20;

/// The work for each byte of the file that the manual allows.
const WORK_PER_BYTE: u64 = 64;

/// The most that a byte of a frame with a correct checksum earns, as content of one layer and input of the next.
const WORK_PER_PROVED_BYTE: u64 = 4 + 256;

/// The last attempt in a layer may overdraw the work. The dearest is a block of bzip2, which can have 46 MB.
const MAX_ATTEMPT_WORK: u64 = 100 << 20;

fn small_limits() -> Limits {
    let mut limits = limits();
    (limits.ratio, limits.temporary_bytes, limits.salvage_work_bytes) = (RATIO, TEMPORARY_BYTES, WORK_BYTES);
    limits.decoder_memory = 8 << 20;
    limits
}

/// Salvages the input, and writes its members into a new tar.
pub(crate) fn salvage(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    check_budget(&bytes);
    check_new_tar(&bytes);
}

/// Returns a context for salvaging `file`, in which only a tar counts as content.
pub(crate) fn salvage_context<'a>(
    file: &[u8],
    limits: &Limits,
    trust: &'a TrustPolicy,
    secrets: &'a mut KnownSecrets,
) -> SalvageContext<'a> {
    SalvageContext {
        openssl_enc: None,
        effort: Effort::new(file.len(), limits),
        limits: limits.clone(),
        trust,
        secrets,
        is_header: &is_tar_header,
        is_content: &is_tar_header,
        is_complete_backup: &|_, _| false,
        read_archive: &read_no_archive,
    }
}

fn is_tar_header(bytes: &[u8]) -> bool {
    RawHeader::is_header(bytes)
}

fn read_no_archive(_: &Bytes, _: &Limits) -> ArchiveFit {
    ArchiveFit { is_intact: false, members: 0 }
}

fn check_budget(bytes: &Bytes) {
    let limits = small_limits();
    let trust = TrustPolicy { allow_unauthenticated: true, ..TrustPolicy::default() };
    let mut secrets = secrets_for(bytes);
    let mut context = salvage_context(bytes, &limits, &trust, &mut secrets);
    let file = Salvaged::from_file(bytes.clone(), Proof::default(), &limits);
    let max_content_bytes = TEMPORARY_BYTES + RATIO * bytes.len() as u64;
    let layer_count = match open_salvaged(file, &mut context).expect("memory can be read") {
        Unwrapped::Unreadable(reports) => reports.len() as u64,
        Unwrapped::Readable(stack) => {
            let content_bytes = stack.salvaged.expect("it was salvaged").content.bytes.len() as u64;
            assert!(content_bytes <= max_content_bytes, "{content_bytes} bytes of content");
            stack.formats.len() as u64
        }
    };

    let earned = context.effort.earned();
    assert!(earned <= (layer_count + 1) * WORK_PER_PROVED_BYTE * max_content_bytes, "{earned} bytes of earned work");
    let max_work = WORK_BYTES + WORK_PER_BYTE * bytes.len() as u64 + earned + layer_count * MAX_ATTEMPT_WORK;
    assert!(context.effort.spent() <= max_work, "{} bytes of work", context.effort.spent());
}

fn check_new_tar(bytes: &Bytes) {
    let options = ReadOptions { limits: small_limits(), salvage: true, threads: 1, ..ReadOptions::default() };
    let reader = ArchiveReader::open(Archive::from_source("", whole(bytes)), &options, &mut secrets_for(bytes));
    let reader = reader.expect("memory can be read");
    let Some(archive) = reader.salvaged() else { return };
    let assessment = assess_members(archive, &ExpectedMembers::default(), &options).expect("memory can be read");

    let mut tar = Vec::new();
    let places = write_salvaged_tar(archive, &assessment, &options, &mut tar).expect("memory can be written");
    assert!(places.iter().filter_map(Recovered::member).count() <= assessment.members.len().max(1));
    let written = walk(Archive::from_source("", whole(&tar.into())), SkipAllSink, &options, &mut secrets_for(bytes));
    drop(written.expect("every byte of the new tar is accounted for").settle());
}
