//! Finds the matching objects of a cluster in one archive.

use std::sync::Arc;

use veritar_core::KnownSecrets;
use veritar_verify::{Archive, ClusterObjects, DeepSearch, Error, ObjectQuery, ReadOptions};

use super::member_search::{ArchiveMembers, MemberSearch};
use crate::cli::read::inspect::Unreported;
use crate::cli::read::objects;
use crate::cli::terminal::exit::CliError;

impl MemberSearch {
    pub(super) fn in_objects(
        &self,
        archive: Archive,
        query: &ObjectQuery,
        options: &ReadOptions,
    ) -> Result<(Unreported<()>, ArchiveMembers), CliError> {
        let name = archive.name().to_owned();
        let read = objects::read(archive, query, &self.inside, options, &mut &self.secrets)?;
        let (mut found, mut newest, mut unopened_archive) = (self.no_members(None), None, None);
        let mut has_services = false;
        let mut note_archive = |objects: &ClusterObjects| {
            has_services = objects.iter().any(|object| object.path.starts_with(b"swarm/services/"));
            (newest, unopened_archive) = (objects.newest_member(), objects.unopened_archive().map(str::to_owned));
        };

        let reading = if self.query.is_deep() {
            let new_search = |objects: &ClusterObjects| {
                note_archive(objects);
                DeepSearch::new(Arc::clone(&self.query), None, options, KnownSecrets::default())
            };
            read.walk(new_search)?.try_map(|search| {
                self.add_deep_results(search.finish(), &mut found);
                Ok(())
            })?
        } else {
            read.try_map(|objects| {
                note_archive(&objects);
                for object in objects.iter() {
                    let Some(member) = self.select(&object.entry(), &mut found) else { continue };
                    let digests = object.digests().map_err(|error| Error::Input { archive: name.clone(), error })?;
                    self.add(member, digests, &mut found);
                }
                Ok(())
            })?
        };

        // `--nested` does not open a value that is itself an archive.
        (found.newest, found.unopened, found.unopened_archive) = (newest, 0, unopened_archive);
        found.has_services = has_services;
        Ok((reading, found))
    }
}
