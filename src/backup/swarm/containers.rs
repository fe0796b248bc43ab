//! Containers that Docker does not start again with its engine: those without a restart policy, or with `on-failure`.
//!
//! Tasks of services are left out, because the swarm replaces them.

use std::io;

use serde::{Deserialize, Serialize};
use veritar_core::escaped_short;

use crate::context::BackupContext;
use crate::error::BackupError;
use crate::run::Command;

/// Containers that a warning names.
const MAX_NAMED: usize = 20;

/// ID, name, whether Docker removes the container when it stops, and restart policy.
const FORMAT: &str = "{{.ID}} {{.Name}} {{.HostConfig.AutoRemove}} {{.HostConfig.RestartPolicy.Name}}";

/// The running containers that do not come back with the engine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Containers {
    /// ID and name of those that can be started again, the oldest first.
    stopped: Vec<(String, String)>,
    /// Names of those that Docker removes when they stop (`--rm`).
    removed: Vec<String>,
}

impl Containers {
    pub(super) fn query(docker: &Command, context: &BackupContext) -> Result<Self, BackupError> {
        let query = || {
            const ACTION: &str = "look for containers without restart policy";
            let list = docker.clone().args(["container", "ls", "--quiet", "--no-trunc", "--filter", "is-task=false"]);
            let ids = context.capture(ACTION, &list)?;
            let ids = String::from_utf8_lossy(&ids);
            let mut ids = ids.split_whitespace().peekable();
            if ids.peek().is_none() {
                return Ok(Self::default());
            }
            let inspect = docker.clone().args(["container", "inspect", "--format", FORMAT]).args(ids);
            context.capture(ACTION, &inspect).map(|output| Self::parse(&String::from_utf8_lossy(&output)))
        };
        // Again after an error, because a container may have ended between the two commands.
        query().or_else(|error: BackupError| if error.is_stopped() { Err(error) } else { query() })
    }

    fn parse(output: &str) -> Self {
        let mut containers = Self::default();
        // Docker lists the newest first. Others can use its network or volumes.
        for line in output.lines().rev() {
            let mut fields = line.split(' ');
            let (Some(id), Some(name), Some(is_removed)) = (fields.next(), fields.next(), fields.next()) else {
                continue;
            };
            let name = escaped_short(name.trim_start_matches('/').as_bytes());
            match fields.next() {
                Some("always" | "unless-stopped") => {}
                _ if is_removed == "true" => containers.removed.push(name),
                _ => containers.stopped.push((id.to_owned(), name)),
            }
        }
        containers
    }

    /// What happens to them when the engine stops.
    pub(super) fn warnings(&self) -> Vec<String> {
        let stopped: Vec<&str> = self.stopped.iter().map(|(_, name)| name.as_str()).collect();
        let removed: Vec<&str> = self.removed.iter().map(String::as_str).collect();
        let mut warnings = Vec::new();
        warnings.extend((!stopped.is_empty()).then(|| {
            format!(
                "containers that Docker does not start again with its engine, so veritar does after the backup: {}; give them a \
                 restart policy (`docker update --restart unless-stopped`)",
                join(&stopped)
            )
        }));
        warnings.extend((!removed.is_empty()).then(|| {
            format!(
                "containers that are lost when the engine stops, because they were started with --rm: {}; start them again by hand",
                join(&removed)
            )
        }));
        warnings
    }

    /// Starts those that were running; `None` if there are none. Has no effect on those that are running again.
    pub(super) fn start_command(&self, docker: &Command) -> Option<Command> {
        let ids = self.stopped.iter().map(|(id, _)| id);
        (!self.stopped.is_empty()).then(|| docker.clone().args(["container", "start"]).args(ids))
    }

    pub(super) fn start(&self, docker: &Command, context: &BackupContext) -> Result<(), BackupError> {
        let Some(start) = self.start_command(docker) else { return Ok(()) };
        context.stream("start the containers again that were running", &start, &mut io::sink()).map(drop)
    }
}

fn join(names: &[&str]) -> String {
    let (named, others) = names.split_at(names.len().min(MAX_NAMED));
    let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    format!("{}{more}", named.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_containers_that_stay_stopped_are_started() {
        let output = "c5 /new false \nc4 /proxy false always\nc3 /once true no\nc2 /job false on-failure\nc1 /db false no\nc0 /web false unless-stopped\n";
        let containers = Containers::parse(output);
        assert_eq!(
            containers.start_command(&Command::new("docker")).unwrap().describe(),
            "docker container start c1 c2 c5"
        );
        let warnings = containers.warnings();
        assert!(warnings[0].contains(": db, job, new;") && warnings[1].contains(": once;"), "{warnings:?}");
        assert_eq!(Containers::parse(""), Containers::default());
        assert!(Containers::default().warnings().is_empty());
        assert!(Containers::default().start_command(&Command::new("docker")).is_none());
    }
}
