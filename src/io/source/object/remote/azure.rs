//! Configures Azure Blob Storage from the environment variables of the `object_store` crate and of `az storage`.

use std::collections::BTreeMap;
use std::io;

use object_store::azure::{AzureConfigKey as Key, MicrosoftAzure, MicrosoftAzureBuilder};

use super::client::{Connector, client_options, retries};
use super::error::invalid_settings;
use super::settings::{check_url, variable, variables};
use super::url::Scheme;

pub(super) const ADVICE: &str = "set AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_KEY, or AZURE_STORAGE_CONNECTION_STRING";

/// Builds the client for a container.
pub(super) fn store(container: &str) -> io::Result<MicrosoftAzure> {
    let connection = variable("AZURE_STORAGE_CONNECTION_STRING").map(|text| connection_settings(&text)).transpose()?;
    // A connection string replaces all other account settings. Otherwise, the key of another account would take
    // precedence over the shared access signature in the string.
    let is_replaced = |key: &Key| {
        let account = [Key::AccountName, Key::AccessKey, Key::SasKey, Key::Token, Key::Endpoint];
        connection.is_some() && account.contains(key)
    };

    // Later settings override earlier ones.
    let mut settings: Vec<(Key, String)> = variables("AZURE_").collect();
    let other_variables = [
        ("IDENTITY_ENDPOINT", Key::MsiEndpoint),
        ("AZURE_STORAGE_ACCOUNT", Key::AccountName),
        ("AZURE_STORAGE_KEY", Key::AccessKey),
    ];
    for (name, key) in other_variables {
        if let Some(value) = variable(name) {
            settings.push((key, value));
        }
    }
    settings.retain(|(key, _)| !is_replaced(key));
    settings.extend(connection.unwrap_or_default());

    let mut builder = MicrosoftAzureBuilder::new();
    for (key, value) in settings {
        builder = builder.with_config(key, value);
    }
    let builder = builder.with_container_name(container).with_retry(retries()).with_client_options(client_options()?);
    builder.with_http_connector(Connector(Scheme::Azure)).build().map_err(|error| invalid_settings(&error, "AZURE_"))
}

/// Reads a connection string: <https://learn.microsoft.com/azure/storage/common/storage-configure-connection-string>.
fn connection_settings(text: &str) -> io::Result<Vec<(Key, String)>> {
    // Only the first `=` separates name and value, because Base64 values and URLs can contain more.
    let settings = text.split(';').filter_map(|setting| setting.split_once('='));
    let settings: BTreeMap<String, &str> =
        settings.map(|(name, value)| (name.trim().to_ascii_lowercase(), value.trim())).collect();
    let get = |name: &str| settings.get(name).copied().filter(|value| !value.is_empty());
    let endpoint_from_suffix = || {
        let protocol = get("defaultendpointsprotocol").unwrap_or("https");
        Some(format!("{protocol}://{}.blob.{}", get("accountname")?, get("endpointsuffix")?))
    };
    let endpoint =
        get("blobendpoint").map(|address| address.trim_end_matches('/').to_owned()).or_else(endpoint_from_suffix);
    if let Some(address) = &endpoint {
        check_url("the endpoint in AZURE_STORAGE_CONNECTION_STRING", address)?;
    }
    // A connection string with a shared access signature names the account only in its endpoint.
    let host = endpoint.as_deref().and_then(|address| address.split("://").nth(1)?.split(['.', ':', '/']).next());
    let account = get("accountname").or(host).map(str::to_owned);
    let [key, signature, emulator] =
        ["accountkey", "sharedaccesssignature", "usedevelopmentstorage"].map(|name| get(name).map(str::to_owned));
    let settings = [
        (Key::AccountName, account),
        (Key::Endpoint, endpoint),
        (Key::AccessKey, key),
        (Key::SasKey, signature),
        (Key::UseEmulator, emulator),
    ];
    Ok(settings.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The strings come from the page that `connection_settings` links to, with other account names.
    #[test]
    fn connection_strings_name_the_endpoint() {
        let get = |text: &str, wanted: Key| {
            let settings = connection_settings(text).unwrap();
            settings.into_iter().find(|(key, _)| *key == wanted).map(|(_, value)| value)
        };
        let china =
            "DefaultEndpointsProtocol=https;AccountName=store1;AccountKey=a2V5==;EndpointSuffix=core.chinacloudapi.cn;";
        assert_eq!(get(china, Key::Endpoint).unwrap(), "https://store1.blob.core.chinacloudapi.cn");
        assert_eq!(get(china, Key::AccessKey).unwrap(), "a2V5==");
        let signed =
            "BlobEndpoint=https://store1.blob.core.windows.net/;SharedAccessSignature=sv=2015-07-08&sig=iCvQ%3D";
        assert_eq!(get(signed, Key::AccountName).unwrap(), "store1");
        assert_eq!(get(signed, Key::Endpoint).unwrap(), "https://store1.blob.core.windows.net");
        assert_eq!(get(signed, Key::SasKey).unwrap(), "sv=2015-07-08&sig=iCvQ%3D");
        assert_eq!(get("AccountName=store1;AccountKey=a2V5", Key::Endpoint), None);
        assert!(connection_settings("BlobEndpoint=store1").unwrap_err().to_string().contains("is not an address"));
    }
}
