//! Defines the options that say where the registry is restored, and decides whether DTR can run on this machine.

use clap::Args as ClapArgs;
use clap::builder::NonEmptyStringValueParser;
use veritar_audit::{ClusterRestore, DtrPorts, PartKind, RestoreTarget};
use veritar_core::{Opening, PrintedCommand, escaped_message};

use super::host;
use super::plan::Handover;
use crate::cli::args::orchestrator::OrchestratorName;
use crate::cli::terminal::exit::CliError;

#[derive(Debug, ClapArgs)]
#[group(requires = "paths")]
pub(super) struct TargetArgs {
    /// Node on which DTR is to run
    ///
    /// The default is this machine, unless UCP needs one of DTR's ports here. Images can only be unpacked on the node
    /// itself, so veritar then restores Swarm and UCP, and prints the command to run there.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new(), help_heading = "Registry")]
    dtr_node: Option<String>,
    /// DTR's port for HTTPS
    ///
    /// The default is the port in the receipt of the backup, or else 443.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..), help_heading = "Registry")]
    dtr_https_port: Option<u16>,
    /// DTR's port for HTTP
    ///
    /// The default is the port in the receipt of the backup, or else 80.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..), help_heading = "Registry")]
    #[arg(hide_short_help = true)]
    dtr_http_port: Option<u16>,
    /// URL at which DTR finds the restored UCP
    ///
    /// The default is the URL in the receipt of the backup, or else the address and the port in the backup of UCP.
    #[arg(long, value_name = "URL", value_parser = https_url, help_heading = "Registry", hide_short_help = true)]
    ucp_url: Option<String>,
    /// System that runs MSR 3, in place of the one in the receipt
    #[arg(long, value_name = "NAME", help_heading = "Registry", hide_short_help = true, ignore_case = true)]
    orchestrator: Option<OrchestratorName>,
    /// Installation of MSR 3, in place of the one in the receipt
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    #[arg(help_heading = "Registry", hide_short_help = true)]
    installation: Option<String>,
    /// kubeconfig context of MSR 3, in place of the one in the receipt
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    #[arg(help_heading = "Registry", hide_short_help = true)]
    context: Option<String>,
    /// Namespace of MSR 3, in place of the one in the receipt
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    #[arg(help_heading = "Registry", hide_short_help = true)]
    namespace: Option<String>,
}

fn https_url(typed: &str) -> Result<String, &'static str> {
    let address = typed.trim_start_matches("https://");
    if address.is_empty() || address.contains("://") || address.contains('@') {
        return Err("give a host or an https URL without a user name, such as https://ucp.example:8443");
    }
    Ok(typed.to_owned())
}

impl TargetArgs {
    pub(super) fn to_target(&self) -> RestoreTarget {
        RestoreTarget {
            ucp_url: self.ucp_url.clone(),
            dtr_node: self.dtr_node.clone().filter(|node| !host::is_named(node)),
            dtr_http_port: self.dtr_http_port,
            dtr_https_port: self.dtr_https_port,
            orchestrator: self.orchestrator.map(Into::into),
            installation: self.installation.clone(),
            context: self.context.clone(),
            namespace: self.namespace.clone(),
        }
    }

    /// Returns a handover if DTR cannot be restored from this machine. Fails if the options ask for the impossible.
    pub(super) fn handover(
        &self,
        restore: ClusterRestore<'_>,
        target: &RestoreTarget,
        opening: &Opening,
    ) -> Result<Option<Handover>, CliError> {
        if !restore.installs_dtr() {
            return Ok(None);
        }
        let DtrPorts { http, https, .. } = restore.dtr_ports();
        if http == https {
            let message = format!("DTR cannot use port {http} twice; change --dtr-http-port or --dtr-https-port");
            return Err(CliError::Usage(message));
        }

        let ucp_port = restore.ucp_port();
        let collides = restore.has(PartKind::Ucp) && [http, https].contains(&ucp_port);
        let is_asked_for = self.dtr_node.is_some() || self.dtr_http_port.or(self.dtr_https_port).is_some();
        let explanation = match &target.dtr_node {
            Some(node) if restore.needs_dtr_node() => format!(
                "This run does not restore DTR, because its storage must be prepared on its own node. When {} has \
                 joined the cluster, run this command there:",
                escaped_message(node)
            ),
            None if collides && is_asked_for => {
                return Err(CliError::Usage(format!(
                    "UCP and DTR would both need port {ucp_port} on this machine; name a worker with --dtr-node, or \
                     choose other ports with --dtr-https-port and --dtr-http-port"
                )));
            }
            None if collides => format!(
                "This run does not restore DTR, because UCP needs port {ucp_port} on this machine. When a worker has \
                 joined the cluster, run this command there. To run it here, add `--dtr-https-port PORT`."
            ),
            _ => return Ok(None),
        };
        Ok(Some(Handover { explanation, command: self.command_for_dtr(restore, opening) }))
    }

    /// Names the archives instead of their directory, so that the other node restores the same backup set.
    fn command_for_dtr(&self, restore: ClusterRestore<'_>, opening: &Opening) -> String {
        let (archives, _) = restore.split_off_registry();
        // The options for the verdict include the limits.
        let opening = Opening { limits: Vec::new(), openssl: None, ..opening.clone() };
        let command = PrintedCommand::new("restore")
            .paths(archives.iter().map(|archive| &archive.source))
            .option("--parts", if restore.has(PartKind::Images) { "dtr,images" } else { "dtr" })
            .options("--ucp-url", restore.ucp_url())
            .options("--dtr-http-port", self.dtr_http_port.map(|port| port.to_string()))
            .options("--dtr-https-port", self.dtr_https_port.map(|port| port.to_string()))
            .opening(&opening);
        restore.add_verdict_options(command).to_string()
    }
}
