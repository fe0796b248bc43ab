//! Stores the items of a baseline in two maps. Earlier releases read only the first, because their censuses have no
//! years and months, and they would report all of those as lost.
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
}

pub(super) fn serialize<S: Serializer>(all: &Items, serializer: S) -> Result<S::Ok, S::Error> {
    let (periods, items) = all.clone().into_iter().partition(|(_, tracked)| tracked.item.period.is_some());
    StoredItems { items, periods }.serialize(serializer)
}

pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Items, D::Error> {
    let StoredItems { mut items, mut periods } = StoredItems::deserialize(deserializer)?;
    items.append(&mut periods);
    Ok(items)
}
