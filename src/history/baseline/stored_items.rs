//! Stores the items of a baseline in several maps. An earlier release does not read those whose items its own censuses
//! lack, because it would report all of them as lost.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::tracked::Tracked;

type Items = BTreeMap<String, Tracked>;

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub(super) struct StoredItems {
    /// The known items, by their paths.
    items: Items,
    /// The known directories of years and months.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    periods: Items,
    /// The known tables of a swarm and repositories of DTR. The lost ones are among `items`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    objects: Items,
}

pub(super) fn serialize<S: Serializer>(all: &Items, serializer: S) -> Result<S::Ok, S::Error> {
    let mut items = all.clone();
    let periods = items.extract_if(.., |_, tracked| tracked.item.period.is_some()).collect();
    let objects = items.extract_if(.., |_, tracked| tracked.is_hidden_object()).collect();
    StoredItems { items, periods, objects }.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Items, D::Error> {
    let StoredItems { mut items, mut periods, mut objects } = StoredItems::deserialize(deserializer)?;
    items.append(&mut periods);
    items.append(&mut objects);
    Ok(items)
}
