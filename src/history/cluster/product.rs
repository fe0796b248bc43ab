//! Has the facts about the products of a cluster that both a backup and a restore need.

use veritar_core::base_name_str;

/// The name of the config that a manager creates while it is being backed up.
pub const SWARM_LOCK: &str = "veritar-backup";

/// The system that runs the containers of MSR 3.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Orchestrator {
    /// MSR is a Helm release, or is managed by an operator.
    Kubernetes,
    /// MSR is a stack.
    Swarm,
}

/// A product whose commands run in a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProductImage {
    /// UCP or MKE 3.
    Ucp,
    /// DTR or MSR 2.
    Dtr,
}

impl ProductImage {
    /// Returns the last part of the name of the image.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ucp => "ucp",
            Self::Dtr => "dtr",
        }
    }

    /// Returns the repository in which the vendor has published a version. An unknown version counts as the newest.
    ///
    /// The images moved from `docker/` to `mirantis/` in the middle of three release lines. The versions are those in
    /// `pkg/product/mke/config` of the vendor's installer, Mirantis/launchpad, and in the CLI reference of MSR 2.10.
    pub fn public_repository(self, version: Option<&str>) -> String {
        let version = version.and_then(version_numbers);
        let is_at_least = |minimum| version.is_none_or(|version| version >= minimum);
        if self == Self::Dtr && is_at_least((2, 10, 0)) {
            return "registry.mirantis.com/msr/dtr".to_owned();
        }

        let first_by_mirantis = match self {
            Self::Ucp => [(3, 3, 2), (3, 2, 8), (3, 1, 15)],
            Self::Dtr => [(2, 8, 2), (2, 7, 8), (2, 6, 15)],
        };
        let first_in_line = first_by_mirantis.into_iter().find(|(major, minor, _)| is_at_least((*major, *minor, 0)));
        let organisation = if first_in_line.is_some_and(is_at_least) { "mirantis" } else { "docker" };
        format!("{organisation}/{}", self.name())
    }

    /// Whether `repository` is the name of an image without a tag, which Docker cannot mistake for an option.
    pub fn is_repository(repository: &str) -> bool {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-/:".contains(&byte);
        let has_tag = base_name_str(repository).contains(':');
        repository.starts_with(|first: char| first.is_ascii_alphanumeric())
            && repository.bytes().all(is_allowed)
            && !has_tag
    }
}

/// Parses a version such as `v3.10.2-beta4`.
fn version_numbers(version: &str) -> Option<(u32, u32, u32)> {
    let mut numbers = version.trim_start_matches('v').split(['.', '-']).map(|number| number.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

#[cfg(test)]
mod tests {
    use super::ProductImage::{Dtr, Ucp};

    #[test]
    fn each_release_line_moved_at_its_own_version() {
        for (product, versions, repository) in [
            (Ucp, "2.2.22 3.0.17 3.1.14 3.2.7 3.3.1", "docker/ucp"),
            (Ucp, "3.1.15 3.2.8 3.3.2 3.4.0", "mirantis/ucp"),
            (Dtr, "2.5.17 2.6.14 2.7.7 2.8.1", "docker/dtr"),
            (Dtr, "2.6.15 2.7.8 2.8.2 2.9.0", "mirantis/dtr"),
            (Dtr, "2.10.0", "registry.mirantis.com/msr/dtr"),
        ] {
            for version in versions.split(' ') {
                assert_eq!(product.public_repository(Some(version)), repository, "{version}");
            }
        }
    }
}
