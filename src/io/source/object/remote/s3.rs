//! Configures S3 and compatible stores from environment variables and the profiles of the AWS command line.

use std::io;

use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::{HeaderMap, HeaderValue};

use super::client::{Connector, client_options, retries};
use super::error::invalid_settings;
use super::profile::Profile;
use super::settings::{Access, check_url, is_set, is_true, no_credentials, variable, variables};
use super::url::Scheme;

pub(super) const ADVICE: &str = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE";

/// The prefixes of regions that have their own domain. `object_store` knows only `amazonaws.com`.
const DOMAINS: [(&str, &str); 2] = [("cn-", "amazonaws.com.cn"), ("eusc-", "amazonaws.eu")];

/// Builds the client for a bucket. The concrete type is needed to sign requests for object locks.
pub(super) fn store(bucket: &str, access: Access) -> io::Result<AmazonS3> {
    let mut options = client_options()?;
    if access == Access::Read {
        // Without this header, responses contain no checksum.
        let mut headers = HeaderMap::new();
        headers.insert("x-amz-checksum-mode", HeaderValue::from_static("ENABLED"));
        options = options.with_default_headers(headers);
    }

    let mut retry = retries();
    if let Some(attempts) = variable("AWS_MAX_ATTEMPTS").and_then(|attempts| attempts.parse::<usize>().ok()) {
        retry.max_retries = attempts.saturating_sub(1);
    }

    for name in ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT"] {
        if let Some(address) = variable(name) {
            check_url(name, &address)?;
        }
    }

    let mut builder = AmazonS3Builder::new();
    for (key, value) in variables::<Key>("AWS_") {
        // A session token without an access key is left over from other credentials, so it is ignored.
        if key != Key::Token || is_set("AWS_ACCESS_KEY_ID") {
            builder = builder.with_config(key, value);
        }
    }
    for (key, value) in profile_settings()? {
        builder = builder.with_config(key, value);
    }
    for (key, value) in domain_settings(&builder, bucket) {
        builder = builder.with_config(key, value);
    }
    if is_true("AWS_EC2_METADATA_DISABLED") && !is_true("AWS_SKIP_SIGNATURE") && needs_instance_role(&builder) {
        return Err(no_credentials(ADVICE));
    }

    let builder = builder.with_bucket_name(bucket).with_retry(retry).with_client_options(options);
    builder.with_http_connector(Connector(Scheme::S3)).build().map_err(|error| invalid_settings(&error, "AWS_"))
}

/// Whether the instance metadata service of EC2 is the only remaining source of credentials.
fn needs_instance_role(builder: &AmazonS3Builder) -> bool {
    let has = |keys: &[Key]| keys.iter().all(|key| builder.get_config_value(key).is_some());
    !has(&[Key::AccessKeyId])
        && !has(&[Key::WebIdentityTokenFile, Key::RoleArn])
        && !has(&[Key::ContainerCredentialsRelativeUri])
        && !has(&[Key::ContainerCredentialsFullUri, Key::ContainerAuthorizationTokenFile])
}

/// Returns the settings of the AWS profile, except those that environment variables override.
fn profile_settings() -> io::Result<Vec<(Key, String)>> {
    let is_any_set = |variables: &[&str]| variables.iter().any(|variable| is_set(variable));
    let Some(profile) = Profile::read()? else { return Ok(Vec::new()) };
    let mut settings = Vec::new();
    if !is_any_set(&["AWS_REGION", "AWS_DEFAULT_REGION"]) {
        settings.push((Key::Region, profile.get("region")));
    }
    if !is_any_set(&["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT"])
        && let Some(endpoint) = profile.endpoint()
    {
        check_url("endpoint_url in the AWS profile", &endpoint)?;
        settings.push((Key::Endpoint, Some(endpoint)));
    }

    let container_variables =
        ["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"];
    // A container platform sets these variables without being asked. They therefore override only the default profile,
    // and not a profile that the user has named.
    let uses_profile = profile.is_named || !is_any_set(&container_variables);
    if uses_profile && !is_set("AWS_ACCESS_KEY_ID") && !is_true("AWS_SKIP_SIGNATURE") {
        profile.check_has_keys()?;
        settings.push((Key::AccessKeyId, profile.get("aws_access_key_id")));
        settings.push((Key::SecretAccessKey, profile.get("aws_secret_access_key")));
        settings.push((Key::Token, profile.get("aws_session_token")));
    }
    Ok(settings.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
}

/// Returns the endpoints of S3 and STS for a region with its own domain, unless they are already set.
fn domain_settings(builder: &AmazonS3Builder, bucket: &str) -> Vec<(Key, String)> {
    let region = builder.get_config_value(&Key::Region).unwrap_or_default();
    let Some((_, domain)) = DOMAINS.into_iter().find(|(start, _)| region.starts_with(start)) else { return Vec::new() };
    let is_unset = |keys: &[Key]| keys.iter().all(|key| builder.get_config_value(key).is_none());
    let mut settings = Vec::new();
    if is_unset(&[Key::Endpoint, Key::S3Endpoint]) {
        // For path-style requests, `object_store` adds the bucket to the URL itself.
        let bucket = if is_true("AWS_VIRTUAL_HOSTED_STYLE_REQUEST") { format!("{bucket}.") } else { String::new() };
        settings.push((Key::Endpoint, format!("https://{bucket}s3.{region}.{domain}")));
    }
    if is_unset(&[Key::StsEndpoint]) {
        settings.push((Key::StsEndpoint, format!("https://sts.{region}.{domain}")));
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    /// <https://docs.amazonaws.cn/en_us/aws/latest/userguide/endpoints-Beijing.html>
    #[test]
    fn regions_in_china_have_their_own_domain() {
        let endpoints = |settings: &[(Key, &str)]| -> Vec<String> {
            let with_setting = |builder: AmazonS3Builder, (key, value): &(Key, &str)| builder.with_config(*key, *value);
            let builder = settings.iter().fold(AmazonS3Builder::new(), with_setting);
            domain_settings(&builder, "backups").into_iter().map(|(_, value)| value).collect()
        };
        assert_eq!(
            endpoints(&[(Key::Region, "cn-north-1")]),
            ["https://s3.cn-north-1.amazonaws.com.cn", "https://sts.cn-north-1.amazonaws.com.cn"]
        );
        let custom_endpoint = [(Key::Region, "cn-north-1"), (Key::Endpoint, "http://minio:9000")];
        assert_eq!(endpoints(&custom_endpoint), ["https://sts.cn-north-1.amazonaws.com.cn"]);
        assert!(endpoints(&[(Key::Region, "eu-central-1")]).is_empty());
    }
}
