//! Turns an object of a Swarm into the content that `--objects` shows.
//!
//! A secret or a config has its data. Any other object is JSON with a part of the fields of `docker inspect`. The
//! stored message would not do, because SwarmKit writes maps in random order, and includes the credentials of
//! registries. The numbers are those of the fields in SwarmKit's `objects.proto`, `specs.proto` and `types.proto`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::Serialize;
use veritar_core::{Secret, Timestamp};

use super::store::SwarmObjectKind;
use crate::protobuf::{Malformed, bytes_field, has_field, number_field, repeated_field};

type Text<'a> = Cow<'a, str>;

/// What an object holds.
#[derive(Debug, Clone)]
pub struct SwarmContent {
    /// The name of a node's host. It is empty for the other kinds.
    pub hostname: String,
    /// The time of the last change.
    pub updated: Timestamp,
    /// The data or the JSON. Even an environment variable can be a password.
    pub bytes: Secret,
}

impl SwarmContent {
    pub(super) fn parse(kind: SwarmObjectKind, object: &[u8], is_ingress: bool) -> Result<Self, Malformed> {
        let mut hostname = String::new();
        let bytes = match kind {
            SwarmObjectKind::Secret | SwarmObjectKind::Config => nested(object, &[3, 2])?.to_vec(),
            SwarmObjectKind::Service => to_json(&Service::parse(object)?, object.len())?,
            SwarmObjectKind::Network => to_json(&Network::parse(object, is_ingress)?, object.len())?,
            SwarmObjectKind::Node => {
                let node = Node::parse(object)?;
                hostname = node.description.hostname.to_string();
                to_json(&node, 0)?
            }
        };

        let time = nested(object, &[2, 3])?;
        let nanoseconds = u32::try_from(number_field(time, 2)?).ok().filter(|count| *count < 1_000_000_000);
        let updated =
            Timestamp { seconds: number_field(time, 1)?.cast_signed(), nanoseconds: nanoseconds.ok_or(Malformed)? };
        Ok(Self { hostname, updated, bytes: Secret::new(bytes) })
    }
}

fn to_json(value: &impl Serialize, stored_bytes: usize) -> Result<Vec<u8>, Malformed> {
    /// The room for the names of the fields. A buffer that grows would leave copies of the environment behind.
    const NAME_BYTES: usize = 1024;

    let mut json = Vec::with_capacity(stored_bytes.saturating_mul(2).saturating_add(NAME_BYTES));
    serde_json::to_writer_pretty(&mut json, value).map_err(|_| Malformed)?;
    json.push(b'\n');
    Ok(json)
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Service<'a> {
    #[serde(rename = "ID")]
    id: Text<'a>,
    /// It changes with every update, and so reveals the settings that are left out.
    spec_version: Version,
    spec: ServiceSpec<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Version {
    index: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ServiceSpec<'a> {
    name: Text<'a>,
    labels: BTreeMap<Text<'a>, Text<'a>>,
    task_template: TaskTemplate<'a>,
    mode: Mode,
    endpoint_spec: EndpointSpec,
}

#[derive(Serialize)]
#[serde(rename_all_fields = "PascalCase")]
enum Mode {
    Replicated { replicas: u64 },
    Global {},
    ReplicatedJob { max_concurrent: u64, total_completions: u64 },
    GlobalJob {},
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct TaskTemplate<'a> {
    container_spec: ContainerSpec<'a>,
    placement: Placement<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    networks: Vec<Reference<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Placement<'a> {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    constraints: Vec<Text<'a>>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct ContainerSpec<'a> {
    image: Text<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    command: Vec<Text<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    args: Vec<Text<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    env: Vec<Text<'a>>,
    #[serde(skip_serializing_if = "str::is_empty")]
    user: Text<'a>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    mounts: Vec<Mount<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    secrets: Vec<Reference<'a>>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    configs: Vec<Reference<'a>>,
}

/// An item of a list, of which only one field is shown.
#[derive(Serialize)]
enum Reference<'a> {
    SecretName(Text<'a>),
    ConfigName(Text<'a>),
    Target(Text<'a>),
    Subnet(Text<'a>),
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Mount<'a> {
    r#type: Text<'static>,
    #[serde(skip_serializing_if = "str::is_empty")]
    source: Text<'a>,
    target: Text<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct EndpointSpec {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ports: Vec<Port>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Port {
    protocol: Text<'static>,
    target_port: u64,
    /// Without it, Docker chooses a port.
    #[serde(skip_serializing_if = "Option::is_none")]
    published_port: Option<u64>,
    publish_mode: Text<'static>,
}

impl<'a> Service<'a> {
    fn parse(service: &'a [u8]) -> Result<Self, Malformed> {
        let spec = bytes_field(service, 3)?;
        let (annotations, task) = (bytes_field(spec, 1)?, bytes_field(spec, 2)?);
        let mut networks = references(task, 7, 1, Reference::Target)?;
        if networks.is_empty() {
            // Engines before 1.13 keep the networks in the service.
            networks = references(spec, 7, 1, Reference::Target)?;
        }
        let task_template = TaskTemplate {
            container_spec: ContainerSpec::parse(bytes_field(task, 1)?)?,
            placement: Placement { constraints: texts(bytes_field(task, 5)?, 1)? },
            networks,
        };
        let ports = repeated_field(bytes_field(spec, 8)?, 2)?.into_iter().map(Port::parse);

        Ok(Self {
            id: text(service, 1)?,
            spec_version: Version { index: number_field(bytes_field(service, 10)?, 1)? },
            spec: ServiceSpec {
                name: text(annotations, 1)?,
                labels: labels(annotations)?,
                task_template,
                mode: Mode::parse(spec)?,
                endpoint_spec: EndpointSpec { ports: ports.collect::<Result<_, _>>()? },
            },
        })
    }
}

impl Mode {
    fn parse(spec: &[u8]) -> Result<Self, Malformed> {
        Ok(if has_field(spec, 4)? {
            Self::Global {}
        } else if has_field(spec, 10)? {
            let job = bytes_field(spec, 10)?;
            Self::ReplicatedJob { max_concurrent: number_field(job, 1)?, total_completions: number_field(job, 2)? }
        } else if has_field(spec, 11)? {
            Self::GlobalJob {}
        } else {
            Self::Replicated { replicas: number_field(bytes_field(spec, 3)?, 1)? }
        })
    }
}

impl<'a> ContainerSpec<'a> {
    fn parse(container: &'a [u8]) -> Result<Self, Malformed> {
        let mut mounts = Vec::new();
        for mount in repeated_field(container, 8)? {
            let kind = word(mount, 1, &["bind", "volume", "tmpfs", "npipe", "cluster"])?;
            mounts.push(Mount { r#type: kind, source: text(mount, 2)?, target: text(mount, 3)? });
        }
        Ok(Self {
            image: text(container, 1)?,
            command: texts(container, 3)?,
            args: texts(container, 4)?,
            env: texts(container, 5)?,
            user: text(container, 7)?,
            mounts,
            secrets: references(container, 12, 2, Reference::SecretName)?,
            configs: references(container, 21, 2, Reference::ConfigName)?,
        })
    }
}

impl Port {
    fn parse(port: &[u8]) -> Result<Self, Malformed> {
        Ok(Self {
            protocol: word(port, 2, &["tcp", "udp", "sctp"])?,
            target_port: number_field(port, 3)?,
            published_port: Some(number_field(port, 4)?).filter(|port| *port != 0),
            publish_mode: word(port, 5, &["ingress", "host"])?,
        })
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Network<'a> {
    id: Text<'a>,
    name: Text<'a>,
    driver: Text<'a>,
    labels: BTreeMap<Text<'a>, Text<'a>>,
    internal: bool,
    attachable: bool,
    ingress: bool,
    #[serde(rename = "IPAM")]
    addresses: Addresses<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Addresses<'a> {
    config: Vec<Reference<'a>>,
}

impl<'a> Network<'a> {
    fn parse(network: &'a [u8], is_ingress: bool) -> Result<Self, Malformed> {
        let spec = bytes_field(network, 3)?;
        let annotations = bytes_field(spec, 1)?;
        // The network has what was allocated, and its specification only what the user has chosen.
        let driver = if has_field(network, 4)? { bytes_field(network, 4)? } else { bytes_field(spec, 2)? };
        let addresses = if has_field(network, 5)? { bytes_field(network, 5)? } else { bytes_field(spec, 5)? };
        Ok(Self {
            id: text(network, 1)?,
            name: text(annotations, 1)?,
            driver: text(driver, 1)?,
            labels: labels(annotations)?,
            internal: number_field(spec, 4)? != 0,
            attachable: number_field(spec, 6)? != 0,
            ingress: is_ingress,
            addresses: Addresses { config: references(addresses, 3, 2, Reference::Subnet)? },
        })
    }
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Node<'a> {
    #[serde(rename = "ID")]
    id: Text<'a>,
    spec: NodeSpec<'a>,
    description: NodeDescription<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct NodeSpec<'a> {
    labels: BTreeMap<Text<'a>, Text<'a>>,
    role: Text<'static>,
    availability: Text<'static>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct NodeDescription<'a> {
    hostname: Text<'a>,
    engine: Engine<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Engine<'a> {
    engine_version: Text<'a>,
}

impl<'a> Node<'a> {
    fn parse(node: &'a [u8]) -> Result<Self, Malformed> {
        let (spec, description) = (bytes_field(node, 3)?, bytes_field(node, 4)?);
        Ok(Self {
            id: text(node, 1)?,
            spec: NodeSpec {
                labels: labels(bytes_field(spec, 1)?)?,
                role: word(spec, 2, &["worker", "manager"])?,
                availability: word(spec, 4, &["active", "pause", "drain"])?,
            },
            description: NodeDescription {
                hostname: text(description, 1)?,
                engine: Engine { engine_version: text(bytes_field(description, 4)?, 1)? },
            },
        })
    }
}

fn nested<'a>(message: &'a [u8], fields: &[u64]) -> Result<&'a [u8], Malformed> {
    fields.iter().try_fold(message, |message, field| bytes_field(message, *field))
}

fn text(message: &[u8], field: u64) -> Result<Text<'_>, Malformed> {
    Ok(String::from_utf8_lossy(bytes_field(message, field)?))
}

fn texts(message: &[u8], field: u64) -> Result<Vec<Text<'_>>, Malformed> {
    Ok(repeated_field(message, field)?.into_iter().map(String::from_utf8_lossy).collect())
}

/// Returns the name of the value of an enumeration. A value of a later engine stays a number.
fn word(message: &[u8], field: u64, names: &[&'static str]) -> Result<Text<'static>, Malformed> {
    let number = number_field(message, field)?;
    let name = usize::try_from(number).ok().and_then(|index| names.get(index));
    Ok(name.map_or_else(|| number.to_string().into(), |name| (*name).into()))
}

/// Returns the field `inner` of each message in the field `list`.
fn references<'a>(
    message: &'a [u8],
    list: u64,
    inner: u64,
    kind: fn(Text<'a>) -> Reference<'a>,
) -> Result<Vec<Reference<'a>>, Malformed> {
    repeated_field(message, list)?.into_iter().map(|item| text(item, inner).map(kind)).collect()
}

fn labels(annotations: &[u8]) -> Result<BTreeMap<Text<'_>, Text<'_>>, Malformed> {
    repeated_field(annotations, 2)?.into_iter().map(|label| Ok((text(label, 1)?, text(label, 2)?))).collect()
}
