//! Defines the settings of a verification that only veritar's own commands use.

use std::sync::Arc;

use veritar_io::ArchivePath;

use crate::search::Exclusions;
use crate::survey::SurveyRequest;

/// The internal settings of a verification. Unlike [`VerifyOptions`](crate::VerifyOptions), it may get new fields.
#[derive(Clone, Default)]
pub struct Request {
    /// The information to collect in addition to the verdict.
    pub survey: SurveyRequest,
    /// The files to leave out, if the archive is a directory.
    pub exclusions: Arc<Exclusions>,
    /// The paths in the archive that the user has named for the backup. The census gets an item for each.
    pub named_paths: Vec<Vec<u8>>,
    /// When the backup that is writing the archive started, in seconds since 1970. Rules compute the age from it.
    pub backup_time: Option<i64>,
    /// Where that backup will store the archive. The user's rules look for their sidecar files there.
    pub destination: Option<ArchivePath>,
    /// Whether `layer-bytes=0` is the default of the command, so that it does not count as a relaxed setting.
    pub skips_layers_by_default: bool,
}

impl From<SurveyRequest> for Request {
    fn from(survey: SurveyRequest) -> Self {
        Self { survey, ..Self::default() }
    }
}
