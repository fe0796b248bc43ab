//! Words a judgement for the commands that have only receipts.

use jiff::Timestamp;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, PrintedCommand, escaped_message, human_duration};

use super::{AgeFault, BrokenChain, Judgement, Run};
use crate::readiness::Readiness;
use crate::series::AgeOrigin;

/// One reason why a series is not known to be ready.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Objection {
    /// The verdict that it leads to.
    pub readiness: Readiness,
    /// The cause and the next step. Names in it are escaped.
    pub message: String,
    /// The code whose severity the user can lower, if there is one.
    code: Option<&'static Code>,
}

impl Objection {
    fn not_ready(code: Option<&'static Code>, message: String) -> Self {
        Self { readiness: Readiness::NotReady, message, code }
    }

    fn undecided(code: Option<&'static Code>, message: String) -> Self {
        Self { readiness: Readiness::Undecided, message, code }
    }

    /// Says that a check which the user has asked for did not run. Retention does not wait for it.
    pub fn of_unfinished_check(finding: &Finding) -> Self {
        let (summary, id) = (escaped_message(&finding.summary()), finding.code.id);
        Self::undecided(
            Some(finding.code),
            format!("{summary}; to do without the check, add `--severity {id}=warning`"),
        )
    }

    /// Whether the user has made it less than an error. `severity_of` returns the user's setting for a code.
    pub fn is_lowered(&self, severity_of: impl Fn(&'static Code) -> Option<Severity>) -> bool {
        self.code.and_then(severity_of).is_some_and(|severity| severity < Severity::Error)
    }
}

impl Judgement {
    /// Returns the objections to `runs`, from which this judgement was made. `series` and `directory` are for the
    /// commands in the messages.
    pub fn objections(&self, runs: &[Run], series: &str, directory: &str, now: Timestamp) -> Vec<Objection> {
        let Some(newest) = self.newest else { return vec![Objection::not_ready(None, "no good backup".to_owned())] };

        let mut objections = Vec::new();
        objections.extend(self.age.map(|age| about_age(age, now)));
        objections.extend(self.broken_chain.map(|broken| about_chain(broken, runs, newest)));
        if let Some(vanished) = self.vanished {
            let name = &runs[vanished].name;
            let expire = PrintedCommand::new("series").path(directory).option("--expire", name);
            let message = format!(
                "the newest archive, {name}, is gone; run the backup again or, if it was removed on purpose, `{expire}`"
            );
            objections.push(Objection::not_ready(None, message));
        }
        for (position, fault) in &self.faults {
            let message = format!("{}; {}", fault.describe(&runs[*position].name), fault.advice(series));
            objections.push(Objection::not_ready(Some(fault.code()), message));
        }
        objections
    }
}

fn about_age(age: AgeFault, now: Timestamp) -> Objection {
    let (made, limit) = match age {
        AgeFault::TooOld(made, limit) => (made, limit),
        AgeFault::Unknown | AgeFault::Future => {
            let message = "the last good backup is from the future, so its age is unknown; check the clocks";
            return Objection::undecided(None, message.to_owned());
        }
    };
    let cause = match limit.origin {
        AgeOrigin::Table | AgeOrigin::CommandLine => format!("the last good backup is older than {limit}"),
        AgeOrigin::Schedule => format!("the last good backup is older than the {limit} that its schedule allows"),
        AgeOrigin::NoSchedule => {
            let age = human_duration(now.duration_since(made).as_secs());
            let message =
                format!("the last good backup is {age} old, and shows no schedule; set a limit with --max-age");
            return Objection::undecided(Some(&code::AUDIT_TIME_UNKNOWN), message);
        }
    };
    let message = format!(
        "{cause}; if this backup has been discontinued, leave it out with --ignore-cluster, or give its series to \
         `veritar series` with --end"
    );
    Objection::not_ready(Some(&code::AUDIT_TOO_OLD), message)
}

fn about_chain(broken: BrokenChain, runs: &[Run], newest: usize) -> Objection {
    let (BrokenChain::Link(position) | BrokenChain::Gap(position) | BrokenChain::NoFullBackup(position)) = broken;
    let link = &runs[position];
    let differs = format!("{} differs from its receipt", link.name);
    let (code, cause) = match broken {
        BrokenChain::Link(_) if position == newest => {
            return Objection::not_ready(
                None,
                format!("the newest archive is damaged: {differs}; run the backup again"),
            );
        }
        BrokenChain::Link(_) => (None, differs),
        BrokenChain::Gap(_) => (Some(&code::AUDIT_CHAIN_GAP), link.describe_missing_base().unwrap_or_default()),
        BrokenChain::NoFullBackup(_) => (None, link.describe_missing_base().unwrap_or_default()),
    };
    Objection::not_ready(code, format!("the chain of the last backup is incomplete: {cause}; make a full backup"))
}
