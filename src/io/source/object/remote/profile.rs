//! Reads the profile of the AWS command line: `~/.aws/credentials` and `~/.aws/config`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{env, io};

use super::settings::{variable, warn};

/// Settings with which the AWS command line obtains keys indirectly. veritar supports none of them.
const INDIRECT_KEYS: [&str; 5] = ["role_arn", "login_session", "sso_session", "sso_start_url", "credential_process"];

/// One profile, with the content of both files in which its settings can be.
pub(super) struct Profile {
    name: String,
    /// Whether the user selected the profile with an environment variable.
    pub(super) is_named: bool,
    credentials: Sections,
    config: Sections,
}

/// The settings of each section. A nested setting has a dotted name, such as `s3.endpoint_url`.
type Sections = BTreeMap<String, BTreeMap<String, String>>;

impl Profile {
    /// Reads the profile that `AWS_PROFILE` or `AWS_DEFAULT_PROFILE` names, or else the default profile if it exists.
    pub(super) fn read() -> io::Result<Option<Self>> {
        let naming_variable = ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"].into_iter().find(|name| variable(name).is_some());
        let name = naming_variable.and_then(variable).unwrap_or_else(|| "default".to_owned());
        let is_named = naming_variable.is_some();
        let profile = Self {
            name,
            is_named,
            credentials: file("AWS_SHARED_CREDENTIALS_FILE", "credentials")?,
            config: file("AWS_CONFIG_FILE", "config")?,
        };
        let exists = [&profile.credentials, &profile.config]
            .iter()
            .any(|file| file.contains_key(&profile.name) || file.contains_key(&profile.section()));
        if exists {
            return Ok(Some(profile));
        }

        // Only a profile that the user has named must exist.
        let Some(chosen_by) = naming_variable else { return Ok(None) };
        let name = &profile.name;
        Err(io::Error::other(format!(
            "{chosen_by} is {name}, but ~/.aws/credentials and ~/.aws/config have no such profile"
        )))
    }

    /// Returns the name of the profile's section in `~/.aws/config`.
    fn section(&self) -> String {
        format!("profile {}", self.name)
    }

    pub(super) fn get(&self, key: &str) -> Option<String> {
        let sections = [(&self.credentials, &self.name), (&self.config, &self.section()), (&self.config, &self.name)];
        sections.into_iter().find_map(|(file, section)| file.get(section)?.get(key).cloned())
    }

    /// Returns the endpoint of S3. A `services` section takes precedence over the profile's own settings.
    pub(super) fn endpoint(&self) -> Option<String> {
        let from_services_section =
            || self.config.get(&format!("services {}", self.get("services")?))?.get("s3.endpoint_url").cloned();
        from_services_section().or_else(|| self.get("s3.endpoint_url")).or_else(|| self.get("endpoint_url"))
    }

    /// Fails if only the AWS command line can obtain the keys. If the profile has both keys and a role, the AWS command
    /// line would assume the role, so this warns that veritar does not.
    pub(super) fn check_has_keys(&self) -> io::Result<()> {
        let Some(key) = INDIRECT_KEYS.into_iter().find(|key| self.get(key).is_some()) else { return Ok(()) };
        let name = &self.name;
        let advice = format!("run `eval \"$(aws configure export-credentials --profile {name} --format env)\"` first");
        if self.get("aws_access_key_id").is_none() {
            return Err(io::Error::other(format!("the AWS profile {name} gets its keys from {key}; {advice}")));
        }
        if key == "role_arn" {
            warn(format!(
                "the keys of the AWS profile {name} are used without its role_arn; to use the role, {advice}"
            ));
        }
        Ok(())
    }
}

/// Reads the file that `variable` names, or else `~/.aws/NAME`. A missing file is treated as empty.
fn file(variable: &str, name: &str) -> io::Result<Sections> {
    let path = match env::var_os(variable).filter(|path| !path.is_empty()) {
        Some(path) => PathBuf::from(path),
        None => match env::home_dir() {
            Some(home) => home.join(".aws").join(name),
            None => return Ok(Sections::new()),
        },
    };
    let text = match std::fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Sections::new()),
        text => text.map_err(|error| io::Error::other(format!("failed to read {}: {error}", path.display())))?,
    };
    // A line could contain a key, so only its number is shown.
    let ParsedFile { sections, first_ignored_line } = parse(&text).map_err(|UnclosedSection { line }| {
        io::Error::other(format!("line {line} of {} is not valid in a file of AWS profiles", path.display()))
    })?;
    if let Some(line) = first_ignored_line {
        warn(format!("line {line} of {} is ignored because it is not a setting", path.display()));
    }
    Ok(sections)
}

struct ParsedFile {
    sections: Sections,
    /// The number of the first line that is neither a setting, a section name nor a comment.
    first_ignored_line: Option<usize>,
}

/// A section name lacks its closing bracket.
#[derive(Debug, PartialEq, Eq)]
struct UnclosedSection {
    line: usize,
}

/// Parses a file in the INI format of AWS.
fn parse(text: &str) -> Result<ParsedFile, UnclosedSection> {
    let mut sections = Sections::new();
    let mut section = "default".to_owned();
    // The key under which indented settings are nested, or empty if there is none.
    let mut parent = String::new();
    let mut first_ignored_line = None;
    for (index, line) in text.trim_start_matches('\u{feff}').lines().enumerate() {
        let is_nested = line.starts_with([' ', '\t']) && !parent.is_empty();
        let line = without_trailing_comment(line).trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(name) = line.strip_prefix('[') {
            let name = name.strip_suffix(']').ok_or(UnclosedSection { line: index + 1 })?;
            section = name.replace('"', "").split_whitespace().collect::<Vec<_>>().join(" ");
            sections.entry(section.clone()).or_default();
            parent.clear();
            continue;
        }
        let Some(separator) = line.find(['=', ':']) else {
            first_ignored_line.get_or_insert(index + 1);
            continue;
        };
        let (key, value) = line.split_at(separator);
        let (key, value) = (key.trim().to_ascii_lowercase(), value.get(1..).unwrap_or_default().trim());
        let key = if is_nested { format!("{parent}.{key}") } else { key };
        if !is_nested {
            // A key without a value, such as `s3 =`, starts a group of nested settings.
            parent = if value.is_empty() { key.clone() } else { String::new() };
        }
        if !value.is_empty() {
            sections.entry(section.clone()).or_default().insert(key, value.to_owned());
        }
    }
    Ok(ParsedFile { sections, first_ignored_line })
}

/// Removes a comment at the end of a line. `#` and `;` start such a comment only after a space or tab.
fn without_trailing_comment(mut line: &str) -> &str {
    for marker in [" #", " ;", "\t#", "\t;"] {
        if let Some((before, _)) = line.split_once(marker) {
            line = before;
        }
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(config: &str, credentials: &str) -> Profile {
        let [config, credentials] = [config, credentials].map(|text| parse(text).unwrap().sections);
        Profile { name: "dev".to_owned(), is_named: true, credentials, config }
    }

    /// The format is that of <https://docs.aws.amazon.com/sdkref/latest/guide/file-format.html>.
    #[test]
    fn services_have_endpoints_of_their_own() {
        let config = "[default]\nregion = eu-west-1\n\n[profile \"dev\"]\r\nservices = local ; a comment\nregion=eu-central-1\n\
                      endpoint_url = http://all:1\n  # indented\n[services local]\ndynamodb =\n  endpoint_url = http://dynamodb:8000\n\
                      s3 =\n  endpoint_url = http://minio:9000\n  addressing_style = path\n";
        let dev = profile(config, "");
        assert_eq!(dev.endpoint().unwrap(), "http://minio:9000");
        assert_eq!(dev.get("region").unwrap(), "eu-central-1");
        assert_eq!(profile(&config.replace("s3 =", "sqs ="), "").endpoint().unwrap(), "http://all:1");
        assert_eq!(
            profile("[dev]\ns3 =\n\tendpoint_url = http://minio:9000", "").endpoint().unwrap(),
            "http://minio:9000"
        );
        assert_eq!(parse("\n[dev").err(), Some(UnclosedSection { line: 2 }));
        let parsed = parse("[dev]\nstray\nregion = eu-west-1\n").unwrap();
        assert_eq!(parsed.first_ignored_line, Some(2));
        assert_eq!(parsed.sections["dev"]["region"], "eu-west-1");
    }

    #[test]
    fn keys_of_the_profile_are_used() {
        let keys = "[dev]\naws_access_key_id = key#1\naws_secret_access_key = hidden\n";
        for config in [
            "",
            "[profile dev]\nrole_arn = arn:aws:iam::1:role/backup\nsource_profile = dev",
            // Some programs store the keys of a session in addition to the session's name.
            "[profile dev]\nsso_session = main",
        ] {
            assert!(profile(config, keys).check_has_keys().is_ok(), "{config}");
            assert_eq!(profile(config, "").check_has_keys().is_ok(), config.is_empty(), "{config}");
        }
        let login = profile("[profile dev]\nlogin_session = arn:aws:sts::1:assumed-role/admin/me", "");
        assert!(login.check_has_keys().unwrap_err().to_string().contains("export-credentials --profile dev"));
        assert_eq!(profile("", keys).get("aws_access_key_id").unwrap(), "key#1");
    }
}
