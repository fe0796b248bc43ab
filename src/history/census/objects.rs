//! Adds the objects of a product to a census: the services, secrets, configs and networks of a swarm, and the
//! repositories of DTR.
//!
//! Objects count as tables. Their names depend neither on the manager nor on the paths in the archive. Unlike files,
//! they are only known if veritar could read the product's database, so a census without them proves nothing.
//!
//! The doc comments of the types that derive `JsonSchema` become the descriptions in the published schemas.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use veritar_core::{base_name_str, name_words, parent_path_str};

use super::gaps::{Gap, ItemClass};
use super::items::{Census, Item, ItemKind};
use super::paths::{ancestors, inside};
use super::place::joined;

const SWARM: &str = "swarm";
const REPOSITORIES: &str = "registry/repositories";

/// The type of object that each row of a product's table describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ObjectKind {
    /// The services of a swarm.
    Services,
    /// The secrets of a swarm.
    Secrets,
    /// The configs of a swarm.
    Configs,
    /// The networks of a swarm.
    Networks,
    /// The tags of one repository.
    Tags,
    /// The repositories of a registry. This item has no count, and only shows that those below it were counted.
    Repositories,
    /// Objects that only a later release knows.
    #[serde(other)]
    Other,
}

impl ObjectKind {
    /// Returns the word for one row.
    pub fn unit(self) -> &'static str {
        match self {
            Self::Services => "service",
            Self::Secrets => "secret",
            Self::Configs => "config",
            Self::Networks => "network",
            Self::Tags => "tag",
            Self::Repositories | Self::Other => "row",
        }
    }

    /// Whether the rows are objects of a swarm.
    pub fn is_of_swarm(self) -> bool {
        matches!(self, Self::Services | Self::Secrets | Self::Configs | Self::Networks)
    }

    fn table(self, count: Option<u64>) -> Item {
        Item { kind: ItemKind::Table, object: Some(self), count, ..Item::default() }
    }
}

/// The numbers of objects that the users of a swarm have created.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SwarmCounts {
    /// Its services.
    pub services: u64,
    /// Its secrets.
    pub secrets: u64,
    /// Its configs.
    pub configs: u64,
    /// Its networks.
    pub networks: u64,
    /// Whether the swarm also has objects of MSR, which are not counted.
    pub has_msr: bool,
}

/// Counts the tags of each repository, in bounded memory.
#[derive(Debug, Default)]
pub struct TagCounts {
    by_repository: BTreeMap<String, u64>,
    has_further_repositories: bool,
}

impl TagCounts {
    /// Registries accept no longer name.
    const MAX_NAME_BYTES: usize = 255;

    /// Adds a tag of the repository with a name such as `shop/web`.
    pub fn add(&mut self, repository: &str) {
        if let Some(tags) = self.by_repository.get_mut(repository) {
            *tags = tags.saturating_add(1);
        } else if self.by_repository.len() < ItemClass::Tables.limit() && repository.len() <= Self::MAX_NAME_BYTES {
            self.by_repository.insert(repository.to_owned(), 1);
        } else {
            self.has_further_repositories = true;
        }
    }

    /// Whether no tag was added.
    pub fn is_empty(&self) -> bool {
        self.by_repository.is_empty() && !self.has_further_repositories
    }
}

impl Census {
    /// Adds the four tables of a swarm. Empty ones get an item too, because only that shows their loss.
    pub fn add_swarm(&mut self, counts: SwarmCounts) {
        for (name, kind, count) in [
            ("services", ObjectKind::Services, counts.services),
            ("secrets", ObjectKind::Secrets, counts.secrets),
            ("configs", ObjectKind::Configs, counts.configs),
            ("networks", ObjectKind::Networks, counts.networks),
        ] {
            self.objects.insert(joined(SWARM, name), Item { is_recounted: counts.has_msr, ..kind.table(Some(count)) });
        }
    }

    /// Whether the swarm with the table `name` has no services, secrets or configs.
    pub(crate) fn has_swarm_without_workload(&self, name: &str) -> bool {
        let tables = inside(&self.items, parent_path_str(name)).map(|(_, item)| item);
        let mut workload = tables.filter(|item| item.object.is_some_and(|kind| kind != ObjectKind::Networks));
        workload.all(|table| table.amount() == 0)
    }

    /// Adds a table for each repository. `tags` must have all tags of the registry.
    pub fn add_repositories(&mut self, tags: TagCounts) {
        self.objects.insert(REPOSITORIES.to_owned(), ObjectKind::Repositories.table(None));
        for (repository, count) in tags.by_repository {
            let item = Item { is_volatile: is_volatile_repository(&repository), ..ObjectKind::Tags.table(Some(count)) };
            self.objects.insert(joined(REPOSITORIES, &repository), item);
        }
        if tags.has_further_repositories {
            self.add_gaps(ItemClass::Tables, BTreeMap::from([(REPOSITORIES.to_owned(), Gap::unknown())]));
        }
    }

    /// Whether this census has counted the repositories of the registry that the item `name` belongs to.
    pub(super) fn has_registry_around(&self, name: &str) -> bool {
        let mut around = ancestors(name).filter_map(|path| self.item(path));
        around.any(|item| item.object == Some(ObjectKind::Repositories))
    }
}

/// Returns `shop/web` for the path of that repository's item.
pub(crate) fn repository_name(path: &str) -> &str {
    path.split_once(REPOSITORIES).map_or(path, |(_, name)| name.trim_start_matches('/'))
}

/// Builders keep their caches in repositories such as `shop/buildcache`. Words such as `queue` or `session` suggest
/// temporary rows in a table, but here they name an application.
fn is_volatile_repository(repository: &str) -> bool {
    let last_word = name_words(base_name_str(repository)).next_back();
    last_word.is_some_and(|word| matches!(word, "cache" | "buildcache" | "tmp" | "temp"))
}
