//! Finds the images, addresses and ports with which the products of a cluster are restored.
//!
//! An option comes first, then the receipt, then the archive. A value that none of them states is either a placeholder,
//! or a default that the step names as an assumption.

use veritar_core::known::{capture, recorded};
use veritar_core::shell_quoted;
use veritar_history::cluster::{Orchestrator, ProductImage};
use veritar_history::document::ArchiveRecord;

use super::{ClusterRestore, swarm};

const HTTP_PORT: u16 = 80;
const HTTPS_PORT: u16 = 443;

/// The user's choices of where to restore a cluster. Each replaces the value from the backups.
#[derive(Debug, Clone, Default)]
pub struct RestoreTarget {
    /// The URL at which DTR finds UCP.
    pub ucp_url: Option<String>,
    /// The node for DTR, if it is not the one that runs the steps.
    pub dtr_node: Option<String>,
    /// DTR's port for HTTP.
    pub dtr_http_port: Option<u16>,
    /// DTR's port for HTTPS.
    pub dtr_https_port: Option<u16>,
    /// The system that runs MSR 3.
    pub orchestrator: Option<Orchestrator>,
    /// The name of the installation of MSR 3.
    pub installation: Option<String>,
    /// The kubeconfig context of MSR 3.
    pub context: Option<String>,
    /// The Kubernetes namespace of MSR 3.
    pub namespace: Option<String>,
}

/// The ports that DTR takes on its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DtrPorts {
    /// The port for HTTP.
    pub http: u16,
    /// The port for HTTPS.
    pub https: u16,
    pub(super) are_assumed: bool,
}

/// The image with the restore command of UCP or DTR.
pub(super) struct Image {
    /// The quoted name with its tag.
    pub(super) name: String,
    is_assumed: bool,
}

impl Image {
    pub(super) fn of(product: ProductImage, archive: &ArchiveRecord) -> Self {
        let mut stated =
            [archive.recorded(recorded::IMAGE), archive.captured(capture::UCP_IMAGE)].into_iter().flatten();
        let stated = stated.find(|repository| ProductImage::is_repository(repository));
        let version = archive.recorded(recorded::IMAGE).and(archive.recorded(recorded::VERSION)).or(archive.version());
        let repository = stated.map_or_else(|| product.public_repository(version), str::to_owned);
        let tag = version.unwrap_or(match product {
            ProductImage::Ucp => "UCP_VERSION",
            ProductImage::Dtr => "DTR_VERSION",
        });
        Self { name: shell_quoted(&format!("{repository}:{tag}")), is_assumed: stated.is_none() }
    }

    /// Describes the image as a prerequisite of a step.
    pub(super) fn need(&self) -> String {
        let need = format!("the image {}", self.name);
        if self.is_assumed { assumed(&need) } else { need }
    }
}

/// Marks a prerequisite as a default.
pub(super) fn assumed(need: &str) -> String {
    format!("{need} (assumed, because no receipt says so)")
}

impl<'a> ClusterRestore<'a> {
    /// Returns the address that the first manager must have, because the restored Swarm keeps its old address.
    pub fn manager_address(self) -> Option<&'a str> {
        // The backup of UCP may be from another manager.
        match self.swarm {
            Some(archive) => swarm::address(archive),
            None => self.ucp?.captured(capture::ADDRESS),
        }
    }

    /// Returns the first manager's address for the traffic of overlay networks, if it had a separate one.
    pub fn data_path_address(self) -> Option<&'a str> {
        self.swarm?.captured(capture::DATA_PATH_ADDRESS).filter(|address| Some(*address) != self.manager_address())
    }

    /// Returns the port that UCP takes on a manager. A URL is only the second choice, because it may be that of a load
    /// balancer.
    pub fn ucp_port(self) -> u16 {
        let in_url = || self.stated_ucp_url()?.rsplit_once(':')?.1.parse().ok();
        self.archived_ucp_port().or_else(in_url).unwrap_or(HTTPS_PORT)
    }

    fn archived_ucp_port(self) -> Option<u16> {
        self.ucp?.captured(capture::UCP_PORT)?.try_into().ok()
    }

    fn stated_ucp_url(self) -> Option<String> {
        let recorded =
            self.dtr.and_then(|dtr| dtr.recorded(recorded::UCP_URL)).or_else(|| self.ucp?.recorded(recorded::URL));
        let url = self.target.ucp_url.as_deref().or(recorded)?;
        Some(format!("https://{}", url.trim_start_matches("https://").trim_end_matches('/')))
    }

    /// Returns the URL at which DTR finds UCP, or `None` if not even its address is known.
    pub fn ucp_url(self) -> Option<String> {
        self.stated_ucp_url().or_else(|| {
            let address = self.manager_address()?;
            let needs_brackets = address.contains(':') && !address.starts_with('[');
            let host = if needs_brackets { format!("[{address}]") } else { address.to_owned() };
            Some(https_url(&host, self.ucp_port()))
        })
    }

    pub(super) fn is_ucp_port_assumed(self) -> bool {
        self.stated_ucp_url().is_none() && self.archived_ucp_port().is_none()
    }

    /// Returns the ports that DTR is restored with.
    pub fn dtr_ports(self) -> DtrPorts {
        let recorded = |fact| self.dtr?.recorded(fact)?.parse().ok();
        let http = self.target.dtr_http_port.or_else(|| recorded(recorded::HTTP_PORT));
        let https = self.target.dtr_https_port.or_else(|| recorded(recorded::HTTPS_PORT));
        DtrPorts {
            http: http.unwrap_or(HTTP_PORT),
            https: https.unwrap_or(HTTPS_PORT),
            are_assumed: http.and(https).is_none(),
        }
    }
}

pub(super) fn https_url(host: &str, port: u16) -> String {
    if port == HTTPS_PORT { format!("https://{host}") } else { format!("https://{host}:{port}") }
}
