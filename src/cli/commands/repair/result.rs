//! Derives the status, the exit code and the summary sentence of `veritar repair`, which all output formats share.

use veritar_core::{ArchiveCondition, Finding, code, counted};
use veritar_envelope::Undone;
use veritar_verify::document::RepairStatus;
use veritar_verify::{BitEvidence, Certainty, NewArchive, Outcome, RepairChange, UndoEvidence};

use super::RepairArgs;
use crate::cli::terminal::exit::Exit;

/// A repair that has ended.
pub(super) struct Finished<'a> {
    pub(super) args: &'a RepairArgs,
    /// The errors in the original file.
    pub(super) damage: Vec<Finding>,
    pub(super) notes: Vec<String>,
    pub(super) ending: Ending,
}

/// Mirrors [`veritar_verify::Repaired`], after the new file has been verified and published.
pub(super) enum Ending {
    Intact { is_checked: bool },
    Nothing,
    CannotEncrypt,
    Limited(Box<Finding>),
    Written(Box<WrittenFile>),
}

pub(super) struct WrittenFile {
    pub(super) change: RepairChange,
    pub(super) certainty: Certainty,
    /// The result of verifying the new file. Warnings and informational findings have been removed.
    pub(super) outcome: Outcome,
    /// Whether the new file is marked as salvaged, which makes `verify` report it as inconclusive.
    pub(super) is_marked: bool,
}

impl Finished<'_> {
    pub(super) fn status(&self) -> RepairStatus {
        match &self.ending {
            Ending::Intact { .. } if self.damage.is_empty() => RepairStatus::Intact,
            Ending::Intact { .. } | Ending::Nothing | Ending::CannotEncrypt | Ending::Limited(_) => {
                RepairStatus::NotRepaired
            }
            Ending::Written(written) => match written.certainty {
                Certainty::Proved => RepairStatus::Repaired,
                Certainty::Probable => RepairStatus::ProbablyRepaired,
                Certainty::Partial => RepairStatus::Salvaged,
            },
        }
    }

    pub(super) fn exit(&self) -> Exit {
        let written = match &self.ending {
            Ending::Intact { .. } => return Exit::of(&self.damage),
            Ending::Nothing | Ending::CannotEncrypt => {
                return Exit::Inconclusive.worse(Exit::of(&self.damage));
            }
            Ending::Limited(_) => return Exit::Inconclusive,
            Ending::Written(written) => written,
        };
        let errors = written.outcome.findings.iter().filter(|finding| !lacks_secret(finding));
        Exit::of(errors).worse(written.certainty)
    }

    pub(super) fn summary(&self) -> String {
        let sentence = match &self.ending {
            Ending::Intact { .. } if self.damage.is_empty() => "no damage was found, and nothing was written",
            Ending::Intact { .. } if ArchiveCondition::of(&self.damage) == ArchiveCondition::Unchecked => {
                "no damage was found, but not everything could be checked; nothing was written"
            }
            Ending::Intact { .. } => {
                "its layers and headers are intact, so a repair cannot correct these errors; nothing was written"
            }
            Ending::Nothing => "no member could be read, and nothing was written",
            Ending::CannotEncrypt => "veritar cannot encrypt a new archive in the same way, so nothing was written",
            Ending::Limited(_) => "reading stopped at a limit, and the rest may be intact; nothing was written",
            Ending::Written(written) => return written.summary(),
        };
        sentence.to_owned()
    }
}

impl WrittenFile {
    pub(super) fn new_archive(&self) -> Option<&NewArchive> {
        if let RepairChange::Members(new) = &self.change { Some(new) } else { None }
    }

    fn summary(&self) -> String {
        const BY_DIGEST: &str = "the recorded digest proves that it is the original";
        const NO_PROOF: &str = "only a recorded digest (--digest) would prove it";
        let is_proved = self.certainty == Certainty::Proved;
        match &self.change {
            RepairChange::Blocks(blocks) => {
                let change = match blocks.damaged_blocks {
                    0 => "bytes that the PAR2 files do not describe were removed".to_owned(),
                    damaged => format!("{} of {} came from the PAR2 files", counted(damaged, "block"), blocks.blocks),
                };
                let evidence = match is_proved {
                    true => "their digest proves that it is the original",
                    false => "the result is the file that they describe, which may be an earlier backup",
                };
                format!("{change}; {evidence}")
            }
            RepairChange::Start(bytes) => format!("the first {bytes} bytes came from the receipt; {BY_DIGEST}"),
            RepairChange::Undone(undone, evidence) => {
                let changes = undone.iter().map(Undone::description).collect::<Vec<_>>().join(", and ");
                match evidence {
                    UndoEvidence::Digest => format!("{changes}; {BY_DIGEST}"),
                    UndoEvidence::Checksums if is_proved => {
                        format!("{changes}; the archive's checksums prove the result")
                    }
                    UndoEvidence::Checksums => format!("{changes}; all checksums now match, but {NO_PROOF}"),
                    UndoEvidence::Structure => {
                        format!("{changes}; the archive reads without errors now, but {NO_PROOF}")
                    }
                }
            }
            RepairChange::Bit(bit, evidence) => {
                let change = format!("bit {} of byte {} was flipped back", bit % 8, bit / 8);
                match evidence {
                    BitEvidence::Digest => format!("{change}; {BY_DIGEST}"),
                    BitEvidence::Place => {
                        format!("{change}, which makes the CRC-32 match and is where the damage appears; {NO_PROOF}")
                    }
                    BitEvidence::Checksum { one_in } => format!(
                        "{change}, the only bit that makes the CRC-32 match (other damage would look the same with a \
                         chance of 1 in {one_in}); {NO_PROOF}"
                    ),
                }
            }
            RepairChange::Members(new) => {
                let members = counted(new.recovered_members().count(), "member");
                let key = if new.is_encrypted { ", which the same passphrase or key opens" } else { "" };
                match self.certainty {
                    Certainty::Proved => format!("all members are proved, and are in a new archive{key}"),
                    Certainty::Probable => format!(
                        "a new archive with {members}{key}; no loss was found, but the checksums cannot rule one out"
                    ),
                    Certainty::Partial => format!("a new archive with the {members} that could be salvaged{key}"),
                }
            }
        }
    }
}

/// Whether the finding only says that no secret was given.
pub(super) fn lacks_secret(finding: &Finding) -> bool {
    [&code::OPENPGP_PASSPHRASE_MISSING, &code::OPENPGP_KEY_MISSING, &code::AGE_SECRET_MISSING].contains(&finding.code)
}
