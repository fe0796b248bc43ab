//! Defines the version that a stored document states.

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

/// The version of a stored format. Each format is in its first version, which a document need not state. A document
/// with a later one cannot be deserialized, because its fields may have other meanings.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Schema;

impl Schema {
    /// The version that this program reads and writes.
    pub const VERSION: u64 = 1;
}

impl Serialize for Schema {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(Self::VERSION)
    }
}

impl<'de> Deserialize<'de> for Schema {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        match u64::deserialize(deserializer)? {
            ..=Self::VERSION => Ok(Self),
            later => Err(D::Error::custom(format!("unknown format version {later}"))),
        }
    }
}

impl schemars::JsonSchema for Schema {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        u32::schema_name()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        u32::json_schema(generator)
    }
}
