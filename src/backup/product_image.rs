//! Chooses the container image that has the commands `backup` and `restore` of UCP or DTR.

use veritar_history::cluster::ProductImage;

use crate::docker::{Container, Version, validate_image};
use crate::error::BackupError;

/// Chooses the repository for a backup. One that the user gave takes precedence. The next choice is the one next to
/// the image of the running product, and the last resort is the public one.
pub(crate) fn choose_image(
    product: ProductImage,
    given: Option<&str>,
    running: Option<&Container>,
    version: &Version,
    warnings: &mut Vec<String>,
) -> Result<String, BackupError> {
    let known = given.map(str::to_owned).or_else(|| running?.sibling_image(product.name()));
    let image = known.unwrap_or_else(|| {
        let image = product.public_repository(Some(version.as_str()));
        warnings.push(format!("no image given, and none found on this engine; using {image}"));
        image
    });
    validate_image(&image)?;
    Ok(image)
}
