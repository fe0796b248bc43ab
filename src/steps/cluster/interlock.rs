//! Carries the settings of Interlock, UCP's layer 7 routing, through a restore of UCP.
//!
//! They are a config of the Swarm, which the removal of UCP deletes and its restore does not bring back. The commands
//! follow the vendor's page "Configure the Interlock service".

use veritar_core::shell_quoted;
use veritar_history::INTERLOCK_CONFIG;

use super::{ClusterRestore, Step, stop_if, swarm};
use crate::Command;
use crate::command::shell;

/// The name of this data in the coverage of `rules/ucp.toml`.
pub(super) const COVERAGE: &str = "routing mesh and Interlock settings";

/// The name of the saved settings in the home directory. They include private keys.
pub(super) const FILE: &str = "interlock.toml";

/// Stores the name of the config that the service uses in `$config`, which is empty if there is no such service.
const FIND_CONFIG: &str = "config=$(docker service inspect ucp-interlock \\\n  \
    --format '{{(index .Spec.TaskTemplate.ContainerSpec.Configs 0).ConfigName}}' 2> /dev/null || true)";

impl<'a> ClusterRestore<'a> {
    /// Returns the names of Interlock's configs in the Swarm backup, oldest first, or `None` if they were not read.
    pub(super) fn interlock_configs(self) -> Option<&'a [String]> {
        self.swarm?.facts.as_ref()?.interlock_configs.as_deref()
    }
}

/// Returns the commands that save the settings before UCP is removed. If the step is repeated after that, they leave
/// the file alone.
pub(super) fn save(set: ClusterRestore<'_>) -> Vec<String> {
    let mut commands = vec![FIND_CONFIG.to_owned()];
    match set.interlock_configs() {
        Some([]) => return Vec::new(),
        Some([.., newest]) => {
            commands.push(format!(r#"test -n "$config" || test -s ~/{FILE} || config={}"#, shell_quoted(newest)))
        }
        None => {}
    }
    let print = r#"docker config inspect --format '{{printf "%s" .Spec.Data}}' "$config""#;
    let save = swarm::keep_private(print, FILE).replace('\n', "\n  ");
    commands
        .push(format!("if test -n \"$config\" && docker config inspect \"$config\" &> /dev/null; then\n  {save}\nfi"));
    commands
}

/// Returns the step that applies the saved settings, unless the Swarm backup is known to have none.
pub(super) fn apply(set: ClusterRestore<'_>) -> Option<Step> {
    if set.ucp.is_none() || set.interlock_configs().is_some_and(<[String]>::is_empty) {
        return None;
    }
    let mut commands = Vec::from_iter(set.swarm.and_then(swarm::require_restored_manager));
    let condition = set.interlock_configs().is_none().then(|| Command::OnlyIf(format!("test -s ~/{FILE}")));
    commands.extend([ FIND_CONFIG.to_owned(),
        stop_if(r#"test -z "$config""#, "enable layer 7 routing in the admin settings of UCP, and repeat this step"),
        format!("last=$(docker config ls --format '{{{{.Name}}}}' | sed -n 's/^{INTERLOCK_CONFIG}-//p' | sort -n | tail -n 1)"),
        format!("new={INTERLOCK_CONFIG}-$((last + 1))"),
        format!(r#"docker config create "$new" ~/{FILE}"#),
        "docker service update --detach --update-failure-action rollback \\\n  \
         --config-rm \"$config\" --config-add \"source=$new,target=/config.toml\" ucp-interlock"
            .to_owned(),
    ]);
    Some(Step {
        action: "Apply the saved settings of Interlock, on the first manager".to_owned(),
        warning: Some("restarts Interlock and its proxies"),
        needs: vec!["layer 7 routing, enabled in the admin settings of UCP".to_owned()],
        commands: condition.into_iter().chain(shell(commands)).collect(),
        check: Some(format!("your applications answer under their host names; then delete ~/{FILE}, which has keys")),
        ..Step::default()
    })
}
