//! Finds and restarts the containers that Docker does not restart together with its engine. These have no restart
//! policy, or the policy `on-failure`.
//!
//! Tasks of services are left out, because the swarm replaces them.

use std::io;

use serde::{Deserialize, Serialize};
use veritar_core::escaped_short;
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::error::BackupError;

/// The maximum number of containers that a warning names.
const MAX_NAMED: usize = 20;

/// A template that prints a container's ID, its name, whether Docker removes it when it stops, and its restart policy.
const FORMAT: &str = "{{.ID}} {{.Name}} {{.HostConfig.AutoRemove}} {{.HostConfig.RestartPolicy.Name}}";

/// The running containers that do not come back with the engine.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Containers {
    /// The ID and name of each container that can be started again, oldest first.
    stopped: Vec<(String, String)>,
    /// The names of the containers that Docker removes when they stop (`--rm`).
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
        // The query is retried once, because a container may have ended between its two commands.
        match query() {
            Err(error) if !BackupError::is_stopped(&error) => query(),
            result => result,
        }
    }

    fn parse(output: &str) -> Self {
        let mut containers = Self::default();
        // Docker lists the newest container first. The oldest must start first, because newer ones can use its network
        // or volumes.
        for line in output.lines().rev() {
            let mut fields = line.split(' ');
            let (Some(id), Some(name), Some(auto_remove)) = (fields.next(), fields.next(), fields.next()) else {
                continue;
            };
            let name = escaped_short(name.trim_start_matches('/').as_bytes());
            let restart_policy = fields.next();
            match restart_policy {
                Some("always" | "unless-stopped") => {}
                _ if auto_remove == "true" => containers.removed.push(name),
                _ => containers.stopped.push((id.to_owned(), name)),
            }
        }
        containers
    }

    /// Returns warnings that explain what happens to these containers when the engine stops.
    pub(super) fn warnings(&self) -> Vec<String> {
        let stopped: Vec<&str> = self.stopped.iter().map(|(_, name)| name.as_str()).collect();
        let removed: Vec<&str> = self.removed.iter().map(String::as_str).collect();
        let mut warnings = Vec::new();
        if !stopped.is_empty() {
            warnings.push(format!(
                "Docker does not restart these containers with its engine, so veritar starts them after the \
                 backup: {}; give them a restart policy with `docker update --restart unless-stopped`",
                join(&stopped)
            ));
        }
        if !removed.is_empty() {
            warnings.push(format!(
                "these containers are lost when the engine stops, because they were started with --rm: {}; \
                 start them again manually",
                join(&removed)
            ));
        }
        warnings
    }

    /// Returns the command that starts the stopped containers, or `None` if there are none. The command has no effect
    /// on containers that are already running.
    pub(super) fn start_command(&self, docker: &Command) -> Option<Command> {
        if self.stopped.is_empty() {
            return None;
        }
        let ids = self.stopped.iter().map(|(id, _)| id);
        Some(docker.clone().args(["container", "start"]).args(ids))
    }

    pub(super) fn start(&self, docker: &Command, context: &BackupContext) -> Result<(), String> {
        let Some(start) = self.start_command(docker) else { return Ok(()) };
        context.stream("restart the containers that were running", &start, &mut io::sink()).map(drop).map_err(|error| {
            format!(
                "containers that were running did not start again: {error}; to start them, run `{}`",
                start.describe()
            )
        })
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
