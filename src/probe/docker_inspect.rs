//! The probe `docker-inspect` checks the JSON that `docker inspect` prints for a container.
//!
//! The container's environment and arguments can contain secrets. Only one value is reported from them: the *advertised
//! address*, at which other nodes of the cluster reach the container.

use veritar_core::{base_name, code, escaped_short};

use crate::content_buffer::check_whole;
use crate::json::{JsonPointer, JsonValue, read_values};
use crate::kind::{ProbeInput, ProbeKind};
use crate::result::{ContentFault, ProbeResult};

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "docker-inspect",
    about: "checks a file with the output of `docker inspect` for one container. The file must be valid JSON. The \
            name of the container must match the name of the file",
    facts: &[
        ("container", "container name"),
        ("image", "image of the container"),
        ("version", "UCP version, from the label `com.docker.ucp.version`"),
        ("instance", "cluster ID, from the label `com.docker.ucp.InstanceID`"),
        ("ucp-port", "port of the host at which UCP listens; only for the container `ucp-controller`"),
        ("ucp-image", "repository of UCP's own image, such as `mirantis/ucp`; only for the container `ucp-controller`"),
        (
            "advertise-address",
            "address or host name at which other nodes reach the container. The probe reads it from the arguments or \
             environment variables of the container",
        ),
    ],
    ..ProbeKind::new(|input| {
        let container = expected_container(input);
        check_whole(input, move |bytes, result| check(bytes, container.as_deref(), result))
    })
};

/// Returns the container name from a file name of the form `CONTAINER.json`.
fn expected_container(input: &ProbeInput<'_>) -> Option<Vec<u8>> {
    let file = base_name(input.path);
    file.strip_suffix(b".json").filter(|name| !name.is_empty()).map(<[u8]>::to_vec)
}

/// The purpose for which a value in the document is read.
#[derive(Clone, Copy, PartialEq)]
enum Field {
    /// The description of the container as a whole.
    Container,
    /// A field whose presence shows that the object describes a container.
    Marker,
    Name,
    Fact(&'static str),
    /// The port of the host that leads to port 8080, at which the controller of UCP listens.
    ControllerPort,
    /// An argument or environment variable, which may hold the advertised address.
    Argument,
}

const FIELDS: &[(&str, Field)] = &[
    ("", Field::Container),
    ("/Id", Field::Marker),
    ("/Config", Field::Marker),
    ("/State", Field::Marker),
    ("/HostConfig", Field::Marker),
    ("/Name", Field::Name),
    ("/Config/Image", Field::Fact("image")),
    ("/Config/Labels/com.docker.ucp.version", Field::Fact("version")),
    ("/Config/Labels/com.docker.ucp.InstanceID", Field::Fact("instance")),
    ("/HostConfig/PortBindings/8080~1tcp/0/HostPort", Field::ControllerPort),
    ("/Args/*", Field::Argument),
    ("/Config/Cmd/*", Field::Argument),
    ("/Config/Entrypoint/*", Field::Argument),
    ("/Config/Env/*", Field::Argument),
];

/// The command-line options and environment variables that can hold the advertised address, in order of preference.
const ADDRESS_OPTIONS: &[&str] = &[
    "advertise-address",
    "advertise-client-urls",
    "initial-advertise-peer-urls",
    "ETCD_ADVERTISE_CLIENT_URLS",
    "ETCD_INITIAL_ADVERTISE_PEER_URLS",
    "ADVERTISE_ADDRESS",
];

/// DNS does not allow longer names.
const MAX_HOST_BYTES: usize = 255;

/// The fields found in the document.
#[derive(Default)]
struct ContainerInfo {
    has_marker: bool,
    name: Option<String>,
    facts: Vec<(&'static str, String)>,
    controller_port: Option<u16>,
    arguments: Vec<String>,
}

/// Returns the pointers to read, and the field that each of them selects.
///
/// Docker's API returns the description as an object, while `docker inspect` wraps it in an array. Each field is
/// therefore looked up in both places.
fn field_pointers() -> (Vec<JsonPointer>, Vec<Field>) {
    let (mut pointers, mut fields) = (Vec::new(), Vec::new());
    for prefix in ["", "/0"] {
        for (path, field) in FIELDS {
            if let Ok(pointer) = JsonPointer::parse(&format!("{prefix}{path}")) {
                pointers.push(pointer);
                fields.push(*field);
            }
        }
    }
    (pointers, fields)
}

fn check(bytes: &[u8], expected_container: Option<&[u8]>, result: &mut ProbeResult) {
    let (pointers, fields) = field_pointers();
    let mut json_result = ProbeResult::default();
    let mut info = ContainerInfo::default();

    let mut shape = Err("a plain value");
    let mut is_first_element_object = false;
    let is_json = read_values(bytes, &pointers, &mut json_result, &mut |index, positions, value| {
        let field = fields.get(index).copied().unwrap_or(Field::Marker);
        let is_whole_document = positions.is_empty();
        if field != Field::Container {
            info.add(field, value);
        } else if is_whole_document {
            // The document is reported after the values in it, so its first element is already known.
            shape = check_shape(value, is_first_element_object);
        } else {
            is_first_element_object = matches!(value, JsonValue::Object(_));
        }
    });

    for fault in json_result.faults() {
        let code = if std::ptr::eq(fault.code, &code::JSON_MALFORMED) { &code::INSPECT_MALFORMED } else { fault.code };
        result.push_fault(ContentFault { code, ..fault.clone() });
    }
    if !is_json {
        return;
    }

    if let Err(found) = shape {
        result.add_fault(&code::INSPECT_MALFORMED, None, format!("expected a container description, found {found}"));
    } else if !info.has_marker && info.name.is_none() {
        result.add_fault(&code::INSPECT_MALFORMED, None, "JSON object does not describe a container");
    } else {
        report(info, expected_container, result);
    }
}

/// Checks that the document is an object, or an array of exactly one object. The error describes what it is instead.
fn check_shape(document: JsonValue<'_>, is_first_element_object: bool) -> Result<(), &'static str> {
    match document {
        JsonValue::Object(_) => Ok(()),
        JsonValue::Array(1) if is_first_element_object => Ok(()),
        JsonValue::Array(0) => Err("an empty array"),
        JsonValue::Array(2..) => Err("an array of several elements"),
        _ => Err("a plain value"),
    }
}

impl ContainerInfo {
    fn add(&mut self, field: Field, value: JsonValue<'_>) {
        match (field, value) {
            (Field::Marker, value) => self.has_marker |= !value.is_empty(),
            (Field::Name, JsonValue::String(name)) => self.name = Some(name.to_owned()),
            (Field::Fact(name), JsonValue::String(text)) if !text.is_empty() => {
                self.facts.push((name, text.to_owned()));
            }
            (Field::ControllerPort, JsonValue::String(port)) => self.controller_port = port.parse().ok(),
            (Field::Argument, JsonValue::String(text)) => self.arguments.push(text.to_owned()),
            _ => {}
        }
    }

    /// Reports the settings of UCP that the description of its controller shows.
    fn report_controller(&self, result: &mut ProbeResult) {
        if let Some(port) = self.controller_port {
            result.add_fact("ucp-port", port.to_string());
        }
        let image = self.facts.iter().find(|(name, _)| *name == "image");
        if let Some((organisation, _)) = image.and_then(|(_, image)| image.rsplit_once('/')) {
            result.add_fact("ucp-image", format!("{organisation}/ucp"));
        }
    }

    fn advertised_address(&self) -> Option<&str> {
        ADDRESS_OPTIONS.iter().find_map(|option| host(self.option_value(option)?))
    }

    /// Finds the value of an option that is written as `--option=value`, `--option value` or `OPTION=value`.
    fn option_value(&self, option: &str) -> Option<&str> {
        let mut arguments = self.arguments.iter();
        while let Some(argument) = arguments.next() {
            let Some(rest) = argument.trim_start_matches('-').strip_prefix(option) else { continue };
            if let Some(value) = rest.strip_prefix('=') {
                return Some(value);
            }
            if rest.is_empty() {
                return arguments.next().map(String::as_str);
            }
        }
        None
    }
}

/// Extracts the host from a URL or address. If `text` is a comma-separated list, its first item is used.
fn host(text: &str) -> Option<&str> {
    let first = text.split(',').next()?.trim();
    let rest = first.split_once("://").map_or(first, |(_, rest)| rest);
    let authority = rest.split('/').next()?;
    let host = match authority.strip_prefix('[') {
        Some(rest) => rest.split(']').next()?,
        // An IPv6 address without brackets has no port.
        None if authority.matches(':').count() > 1 => authority,
        None => authority.split(':').next()?,
    };
    (!host.is_empty() && host.len() <= MAX_HOST_BYTES).then_some(host)
}

fn report(info: ContainerInfo, expected_container: Option<&[u8]>, result: &mut ProbeResult) {
    let name = info.name.as_deref().map(|name| name.strip_prefix('/').unwrap_or(name)).filter(|name| !name.is_empty());
    if let Some(name) = name {
        if let Some(expected) = expected_container
            && expected != name.as_bytes()
        {
            let (name, expected) = (escaped_short(name.as_bytes()), escaped_short(expected));
            let message = format!("describes container {name}, but the file is named after {expected}");
            result.add_fault(&code::INSPECT_WRONG_CONTAINER, None, message);
        }
        result.add_fact("container", name);
    }
    if name == Some("ucp-controller") {
        info.report_controller(result);
    }
    if let Some(address) = info.advertised_address() {
        result.add_fact("advertise-address", address);
    }
    for (name, value) in info.facts {
        result.add_fact(name, value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_of_urls_and_addresses() {
        for (text, expected) in [
            ("https://10.0.0.1:12379", Some("10.0.0.1")),
            ("https://10.0.0.1:12379,https://10.0.0.2:12379", Some("10.0.0.1")),
            ("10.0.0.1", Some("10.0.0.1")),
            ("node.example:443/path", Some("node.example")),
            ("https://[fd00::1]:2379", Some("fd00::1")),
            ("fd00::1", Some("fd00::1")),
            ("", None),
            ("https://", None),
        ] {
            assert_eq!(host(text), expected, "{text}");
        }
    }
}
