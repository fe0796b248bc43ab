//! Defines what can be wrong with the data of an intact backup.

use veritar_core::code::{self, Code};
use veritar_core::{PrintedCommand, counted, escaped, human_bytes};

use crate::baseline::{AcceptedLoss, Loss};
use crate::trend::Shrinkage;

/// A reason why an intact backup is not ready.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// It lacks an item, and the loss is severe.
    Lost(Box<Loss>),
    /// It has less than half of the usual amount.
    Shrunk(Quantity, Shrinkage),
    /// The file with this escaped path was rewritten while it was read.
    Torn(String),
    /// It was published despite an error with this code and this escaped message.
    Found(&'static Code, String),
}

/// An amount that is followed from backup to backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quantity {
    /// The size of the content.
    Bytes,
    /// The number of keys in UCP's etcd, whose file keeps its size when keys are deleted.
    EtcdKeys,
}

impl Fault {
    /// Returns the code under which an audit reports the fault.
    pub fn code(&self) -> &'static Code {
        match self {
            Self::Lost(loss) => loss.code(),
            Self::Shrunk(..) => &code::AUDIT_NEWEST_SHRUNK,
            Self::Torn(_) => &code::AUDIT_CHANGED_FILE,
            Self::Found(code, _) => code,
        }
    }

    /// Describes the fault of the backup `archive`.
    pub fn describe(&self, archive: &str) -> String {
        match self {
            Self::Lost(loss) => {
                format!("{}, and was last in {}", loss.describe(), escaped(loss.last.archive.as_bytes()))
            }
            Self::Shrunk(Quantity::Bytes, Shrinkage { value, usual, .. }) => {
                format!("{archive} has {} of data, usually {}", human_bytes(*value), human_bytes(*usual))
            }
            Self::Shrunk(Quantity::EtcdKeys, Shrinkage { value, usual, .. }) => {
                format!("{archive} has {} in etcd, usually {usual}", counted(*value, "key"))
            }
            Self::Torn(path) => format!("{path} was rewritten while it was read, so its copy may be corrupt"),
            Self::Found(_, message) => format!("{archive}: {message}"),
        }
    }

    /// Returns the option that accepts the fault in `series`.
    pub fn option(&self, series: &str) -> String {
        match self {
            Self::Lost(loss) => loss.option(series),
            Self::Shrunk(_, shrinkage) => AcceptedLoss::exact("", shrinkage.since.unwrap_or_default(), series).option(),
            // A file that is in use is torn every night, so the option names no time.
            Self::Torn(path) => AcceptedLoss::parse(path).option(),
            Self::Found(code, _) => format!("--severity {}=info", code.id),
        }
    }

    /// Returns the next step for the user of `veritar backup`.
    pub fn advice(&self, series: &str) -> String {
        let option = self.option(series);
        match self {
            Self::Lost(_) | Self::Shrunk(..) => {
                format!("check the source, and if the change is intended, run the backup once with `{option}`")
            }
            Self::Torn(_) => format!(
                "stop the program that writes it, or back up a snapshot or a dump; if a mixed copy does no harm, add \
                 `{option}` to the job"
            ),
            Self::Found(code, _) => {
                let explain = PrintedCommand::new("explain").operand(code.id);
                format!("`{explain}` has the remedy; if it does no harm, add `{option}` to the job")
            }
        }
    }
}
