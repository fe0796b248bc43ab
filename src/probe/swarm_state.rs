//! The probe `swarm-state` checks the two small JSON files in which Docker stores the addresses of a Swarm node and the
//! managers that the node knows.
//!
//! The Docker engine is written in Go, so the checks follow the rules of Go's JSON decoder.

use serde_json::{Map, Value};
use veritar_core::base_name;
use veritar_core::code::{self, Severity};

use crate::content_buffer::check_whole;
use crate::kind::ProbeKind;
use crate::result::{ContentFault, ProbeResult};

pub(crate) static KIND: ProbeKind = ProbeKind {
    name: "swarm-state",
    about: "reads one of the two state files of a Swarm node. `docker-state.json` contains the addresses of the node. \
            `state.json` lists the managers that the node knows",
    facts: &[
        ("advertise-address", "address at which other nodes reach this node; a restored node needs the same address"),
        ("listen-address", "address that the node listens on"),
        ("local-address", "address of the machine"),
        ("data-path-address", "address for overlay network traffic, if set"),
        (
            "remote-address",
            "address of the manager through which the node joined; missing on the node that created the Swarm",
        ),
        ("managers", "number of known managers"),
        ("manager", "node ID of each known manager"),
        ("manager-addresses", "`ID=ADDRESS` for all known managers, separated by commas"),
        ("data-path-port", "port for overlay network traffic, if set"),
        ("address-pools", "ranges of addresses for overlay networks, separated by commas, if set"),
        ("subnet-size", "length of the prefix of each network in these ranges, if set"),
    ],
    ..ProbeKind::new(|input| {
        let file = StateFile::of_path(input.path);
        check_whole(input, move |bytes, result| check(bytes, file, result))
    })
};

/// At most this many managers are reported as facts. Docker recommends no more than seven.
const MAX_MANAGERS: usize = 64;

/// The two state files. The engine expects a different JSON type in each, and does not start if the type is wrong.
#[derive(Clone, Copy)]
enum StateFile {
    /// `docker-state.json`, an object.
    Node,
    /// `state.json`, an array.
    Managers,
}

impl StateFile {
    fn of_path(path: &[u8]) -> Option<Self> {
        match base_name(path) {
            b"docker-state.json" => Some(Self::Node),
            b"state.json" => Some(Self::Managers),
            _ => None,
        }
    }
}

fn check(bytes: &[u8], file: Option<StateFile>, result: &mut ProbeResult) {
    match serde_json::from_slice(bytes) {
        Ok(content) => read_content(file, &content, result),
        Err(error) => {
            // serde_json's own message may quote the file.
            let problem = if error.is_eof() { "unexpected end of file" } else { "syntax error" };
            let message = format!("invalid JSON: {problem} at line {}, column {}", error.line(), error.column());
            result.add_fault(&code::SWARM_STATE_DAMAGED, None, message);
        }
    }
}

/// Reads the parsed file. `file` is `None` if it has neither of the known names, and its JSON type then decides.
fn read_content(file: Option<StateFile>, content: &Value, result: &mut ProbeResult) {
    match (file, content) {
        (None | Some(StateFile::Node), Value::Object(state)) => read_node_state(state, result),
        (None | Some(StateFile::Managers), Value::Array(managers)) => read_managers(managers, result),
        // Go reads `null` as an empty list.
        (Some(StateFile::Managers), Value::Null) => read_managers(&[], result),
        (Some(StateFile::Node), _) => {
            result.add_fault(&code::SWARM_STATE_DAMAGED, None, "JSON is not an object with the addresses of the node");
        }
        (Some(StateFile::Managers), _) => {
            result.add_fault(&code::SWARM_STATE_DAMAGED, None, "JSON is not an array of managers");
        }
        (None, _) => result.add_fault(&code::SWARM_STATE_DAMAGED, None, "JSON is neither an object nor an array"),
    }
}

/// A field that the engine reads, and the JSON type that it expects there.
struct Field {
    name: &'static str,
    has_right_type: fn(&Value) -> bool,
    /// The expected type, as messages name it.
    type_name: &'static str,
}

const fn field(name: &'static str, has_right_type: fn(&Value) -> bool, type_name: &'static str) -> Field {
    Field { name, has_right_type, type_name }
}

/// The fields of `docker-state.json`. `null` counts as missing.
const NODE_FIELDS: &[Field] = &[
    field("LocalAddr", Value::is_string, "a string"),
    field("RemoteAddr", Value::is_string, "a string"),
    field("ListenAddr", Value::is_string, "a string"),
    field("AdvertiseAddr", Value::is_string, "a string"),
    field("DataPathAddr", Value::is_string, "a string"),
    field("DefaultAddressPool", is_list_of_strings, "a list of strings"),
    field("SubnetSize", is_u32, "a number"),
    field("DataPathPort", is_u32, "a number"),
    field("JoinInProgress", Value::is_boolean, "true or false"),
];

/// The fields of each manager in `state.json`.
const MANAGER_FIELDS: &[Field] =
    &[field("node_id", Value::is_string, "a string"), field("addr", Value::is_string, "a string")];

fn is_list_of_strings(value: &Value) -> bool {
    value.as_array().is_some_and(|items| items.iter().all(|item| item.is_string() || item.is_null()))
}

fn is_u32(value: &Value) -> bool {
    value.as_u64().is_some_and(|number| u32::try_from(number).is_ok())
}

/// Reports fields of the wrong type, because they make the engine reject the whole file. Returns true if all fields
/// have the right type.
fn check_types(object: &Map<String, Value>, fields: &[Field], result: &mut ProbeResult) -> bool {
    let mut is_valid = true;
    for (name, value) in object.iter().filter(|(_, value)| !value.is_null()) {
        // Go ignores the case of names.
        let field = fields.iter().find(|field| field.name.eq_ignore_ascii_case(name));
        if let Some(Field { name, has_right_type, type_name }) = field
            && !has_right_type(value)
        {
            result.add_fault(&code::SWARM_STATE_DAMAGED, None, format!("{name} is not {type_name}"));
            is_valid = false;
        }
    }
    is_valid
}

/// The value of a text field; `None` if it is missing.
fn text<'a>(object: &'a Map<String, Value>, field: &str) -> Option<&'a str> {
    object.iter().find(|(name, _)| name.eq_ignore_ascii_case(field)).and_then(|(_, value)| value.as_str())
}

/// Reads `docker-state.json`.
fn read_node_state(state: &Map<String, Value>, result: &mut ProbeResult) {
    if !check_types(state, NODE_FIELDS, result) {
        return;
    }
    for (field, fact) in [
        ("AdvertiseAddr", "advertise-address"),
        ("ListenAddr", "listen-address"),
        ("LocalAddr", "local-address"),
        ("DataPathAddr", "data-path-address"),
        ("RemoteAddr", "remote-address"),
    ] {
        if let Some(address) = text(state, field).filter(|address| !address.is_empty()) {
            result.add_fact(fact, address);
        }
    }
    add_network_settings(state, result);

    check_addresses(state, result);
    if state.get("JoinInProgress") == Some(&Value::Bool(true)) {
        result.add_fault(&code::SWARM_JOIN_IN_PROGRESS, None, "JoinInProgress is true");
    }
}

fn add_network_settings(state: &Map<String, Value>, result: &mut ProbeResult) {
    let number = |field: &str| state.get(field)?.as_u64().filter(|number| *number > 0);
    if let Some(port) = number("DataPathPort") {
        result.add_fact("data-path-port", port.to_string());
    }
    let pools = state.get("DefaultAddressPool").and_then(Value::as_array).into_iter().flatten();
    let pools: Vec<&str> = pools.filter_map(Value::as_str).collect();
    if let Some(size) = number("SubnetSize")
        && !pools.is_empty()
    {
        result.add_fact("address-pools", pools.join(","));
        result.add_fact("subnet-size", size.to_string());
    }
}

/// Checks that the node has the addresses that it needs to start.
fn check_addresses(state: &Map<String, Value>, result: &mut ProbeResult) {
    let listen = text(state, "ListenAddr").unwrap_or_default();
    if !listen.is_empty() && !has_port(listen) {
        let message = "ListenAddr is not an address with a port, so the manager cannot start";
        result.add_fault(&code::SWARM_STATE_DAMAGED, None, message);
    } else if listen.is_empty() && text(state, "LocalAddr").unwrap_or_default().is_empty() {
        // The engine derives the local address from ListenAddr.
        let message = "ListenAddr and LocalAddr are missing, so the engine cannot start";
        result.add_fault(&code::SWARM_STATE_DAMAGED, None, message);
    } else {
        for field in ["AdvertiseAddr", "ListenAddr", "LocalAddr"] {
            // Only ListenAddr must have a value. For example, a node that joined a swarm may have an empty LocalAddr.
            let is_missing = match text(state, field) {
                Some(address) => field == "ListenAddr" && address.is_empty(),
                None => true,
            };
            if is_missing {
                report_missing(field, result);
            }
        }
    }
}

/// Whether Go can split the address into a host and a port. The port may be empty, and an IPv6 address needs brackets.
fn has_port(address: &str) -> bool {
    let Some((host, port)) = address.rsplit_once(':') else { return false };
    let is_plain = |text: &str| !text.contains(['[', ']']);
    let is_host = match host.strip_prefix('[') {
        Some(host) => host.strip_suffix(']').is_some_and(is_plain),
        None => is_plain(host) && !host.contains(':'),
    };
    is_host && is_plain(port)
}

/// Reports a missing field. This is only a warning, because the engine still starts, and other versions of Docker may
/// use different fields.
fn report_missing(field: &str, result: &mut ProbeResult) {
    result.push_fault(ContentFault {
        code: &code::SWARM_STATE_DAMAGED,
        severity: Some(Severity::Warning),
        message: format!("{field} is missing"),
        offset: None,
    });
}

/// Reads `state.json`.
fn read_managers(managers: &[Value], result: &mut ProbeResult) {
    result.add_fact("managers", managers.len().to_string());
    let (empty, mut addresses) = (Map::new(), Vec::new());
    for (index, manager) in managers.iter().enumerate() {
        let manager = match manager {
            Value::Object(manager) => manager,
            Value::Null => &empty,
            _ => return result.add_fault(&code::SWARM_STATE_DAMAGED, None, "JSON is not an array of managers"),
        };
        if !check_types(manager, MANAGER_FIELDS, result) {
            return;
        }
        if index >= MAX_MANAGERS {
            continue;
        }
        match (text(manager, "node_id"), text(manager, "addr")) {
            (Some(node), Some(address)) => {
                result.add_fact("manager", node);
                addresses.push(format!("{node}={address}"));
            }
            _ => report_missing("node_id or addr of a manager", result),
        }
    }
    if !addresses.is_empty() {
        result.add_fact("manager-addresses", addresses.join(","));
    }
}
