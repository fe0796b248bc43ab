//! Finds missing namespaces and encrypted values in the etcd database of a Kubernetes cluster.
//!
//! If a namespace has objects, the key of the namespace itself must exist. The other checks look for gaps in etcd's
//! history of changes, which has legitimate gaps in its older part. This check can reveal a lost key even there.

const NAMESPACES: &[u8] = b"/registry/namespaces/";

/// The key of an object in a namespace consists of one of these prefixes, the namespace, a slash and a name. Events are
/// not listed, because they can outlive their namespace.
const NAMESPACED: &[&[u8]] = &[
    b"/registry/configmaps/",
    b"/registry/daemonsets/",
    b"/registry/deployments/",
    b"/registry/persistentvolumeclaims/",
    b"/registry/pods/",
    b"/registry/replicasets/",
    b"/registry/rolebindings/",
    b"/registry/roles/",
    b"/registry/secrets/",
    b"/registry/serviceaccounts/",
    b"/registry/services/endpoints/",
    b"/registry/services/specs/",
    b"/registry/statefulsets/",
];

/// Namespaces that the API server refuses to delete. Any other can be deleted while its objects remain, by removing its
/// finalizers.
const PERMANENT: [&str; 3] = ["default", "kube-system", "kube-public"];

/// Returns `aescbc:v1:key1` for a value that begins with `k8s:enc:aescbc:v1:key1:`.
pub(super) fn encryption_of(value: &[u8]) -> Option<&[u8]> {
    let prefix = value.strip_prefix(b"k8s:enc:")?;
    let end = memchr::memchr_iter(b':', prefix).nth(2)?;
    prefix.get(..end).filter(|label| label.iter().all(u8::is_ascii_graphic))
}

/// Bit flags that summarise what a set of keys reveals about the [`PERMANENT`] namespaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Namespaces(pub(super) u8);

impl Namespaces {
    /// This bit is set if any namespace exists.
    const ANY: u8 = 1;
    /// The first of three bits, one for each permanent namespace. A bit is set if its namespace exists.
    const EXISTS: u8 = 1 << 1;
    /// The first of three more bits. A bit is set if its namespace has objects.
    const HAS_OBJECTS: u8 = 1 << 4;

    /// Returns the flags for a single key.
    pub(super) fn of(key: &[u8]) -> Self {
        let bit = |first: u8, namespace: &[u8]| {
            let index = PERMANENT.iter().position(|name| name.as_bytes() == namespace);
            index.map_or(0, |index| first << index)
        };
        if let Some(namespace) = key.strip_prefix(NAMESPACES) {
            return Self(Self::ANY | bit(Self::EXISTS, namespace));
        }

        let Some(object) = NAMESPACED.iter().find_map(|prefix| key.strip_prefix(*prefix)) else {
            return Self::default();
        };
        let Some(slash) = object.iter().position(|byte| *byte == b'/') else { return Self::default() };
        let (namespace, _name) = object.split_at(slash);
        Self(bit(Self::HAS_OBJECTS, namespace))
    }

    pub(super) fn or(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns a permanent namespace that has objects but does not exist. `self` must be the combined flags of all live
    /// keys.
    pub(super) fn missing(self) -> Option<&'static str> {
        // If there is no namespace at all, the API server may keep them in another etcd (`--etcd-servers-overrides`).
        if self.0 & Self::ANY == 0 {
            return None;
        }
        for (index, name) in PERMANENT.into_iter().enumerate() {
            let has_objects = self.0 & (Self::HAS_OBJECTS << index) != 0;
            let exists = self.0 & (Self::EXISTS << index) != 0;
            if has_objects && !exists {
                return Some(name);
            }
        }
        None
    }
}
