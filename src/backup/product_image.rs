//! Chooses the container image that has the commands `backup` and `restore` of UCP or DTR.

use crate::docker::{Container, Version, validate_image};
use crate::error::BackupError;

/// A product whose commands run in a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ProductImage {
    /// UCP or MKE 3.
    Ucp,
    /// DTR or MSR 2.
    Dtr,
}

impl ProductImage {
    fn name(self) -> &'static str {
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
        let version = version.and_then(Version::parse);
        let is_at_least = |minimum| version.as_ref().is_none_or(|version| version.is_at_least(minimum));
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
        validate_image(repository).is_ok()
    }

    /// Chooses the repository for a backup. One that the user gave takes precedence. The next choice is the one next to
    /// the image of the running product, and the last resort is the public one.
    pub(crate) fn choose(
        self,
        given: Option<&str>,
        running: Option<&Container>,
        version: &Version,
        warnings: &mut Vec<String>,
    ) -> Result<String, BackupError> {
        let known = given.map(str::to_owned).or_else(|| running?.sibling_image(self.name()));
        let image = known.unwrap_or_else(|| {
            let image = self.public_repository(Some(version.as_str()));
            warnings.push(format!("no image given, and none found on this engine; using {image}"));
            image
        });
        validate_image(&image)?;
        Ok(image)
    }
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
