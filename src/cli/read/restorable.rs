//! Verifies archives in order to restore or describe them.

use std::sync::Arc;

use veritar_io::ArchivePath;
use veritar_verify::VerifyOptions;

use super::batch::Batch;
use crate::cli::args::given_records::GivenRecords;
use crate::cli::args::secrets::{Secrets, SharedSecrets};

pub(crate) fn batch_of(archives: Vec<ArchivePath>, options: VerifyOptions, secrets: Secrets) -> Batch {
    Batch {
        exclusions: Arc::default(),
        archives,
        records: GivenRecords::default(),
        checksums: Arc::default(),
        inside: Vec::new(),
        survey: Default::default(),
        stated: Default::default(),
        options,
        secrets: SharedSecrets::new(secrets),
    }
}
