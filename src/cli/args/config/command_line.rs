//! Applies configuration settings by inserting them into the command line as options, before those that the user typed.
//! The command line is then parsed again.

use std::ffi::OsString;

use clap::builder::Resettable;
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, Parser};

use super::{
    ACCEPT_LOSS, CONFIGURED_RESULTS, Config, KEYS, LIMIT_ENV, RESULTS, SERIES_TABLE, SEVERITY_ENV, SHARED_ACCEPTANCE,
    SHARED_LOSS, ValueKind, comma_separated_values, directories, variable,
};
use crate::cli::args::help::with_command_groups;
use crate::cli::args::home;
use crate::cli::args::typed_options::TypedOptions;
use crate::cli::terminal::exit::CliError;

/// A command line as the user typed it, before the settings of configuration files are added.
pub(crate) struct TypedArgs<P> {
    pub(crate) args: P,
    definition: Command,
    matches: ArgMatches,
    arguments: Vec<OsString>,
}

impl<P: Parser> TypedArgs<P> {
    pub(crate) fn parse(arguments: Vec<OsString>) -> Result<Self, clap::Error> {
        let typed = Self::parse_literally(arguments)?;
        let TypedSubcommand { definition, matches, position } = typed.subcommand();
        let mut arguments = typed.arguments.clone();
        let has_changed = home::expand_arguments(definition, matches, &mut arguments, position)
            .map_err(|reason| clap::Error::raw(ErrorKind::ValueValidation, format!("{reason}\n")))?;
        if !has_changed {
            return Ok(typed);
        }
        // The first `matches` stay, because they know which values have come from the environment.
        let Self { args, arguments, .. } = Self::parse_literally(arguments)?;
        Ok(Self { args, arguments, ..typed })
    }

    fn parse_literally(arguments: Vec<OsString>) -> Result<Self, clap::Error> {
        let mut definition = with_command_groups(P::command());
        let matches = if has_empty_variables() {
            definition.build();
            // `definition` must keep its variables, because they mark the options that configuration files can set.
            without_empty_variables(definition.clone()).try_get_matches_from(&arguments)?
        } else {
            definition.try_get_matches_from_mut(&arguments)?
        };
        Ok(Self { args: P::from_arg_matches(&matches)?, definition, matches, arguments })
    }

    /// Whether the command has options that configuration files can set.
    pub(crate) fn takes_settings(&self) -> bool {
        self.subcommand().definition.get_arguments().any(|option| setting_name(option).is_some())
    }

    pub(crate) fn options(&self) -> TypedOptions {
        let TypedSubcommand { definition, matches, .. } = self.subcommand();
        let is_typed = |option: &&Arg| {
            let id = option.get_id().as_str();
            matches.try_contains_id(id).is_ok() && matches.value_source(id) == Some(ValueSource::CommandLine)
        };
        TypedOptions(definition.get_arguments().filter(is_typed).filter_map(Arg::get_long).map(str::to_owned).collect())
    }

    /// Finds the innermost subcommand, such as `swarm` in `veritar backup swarm`.
    fn subcommand(&self) -> TypedSubcommand<'_> {
        let takes_value = |word: &OsString| {
            let mut options = self.definition.get_arguments().filter(|option| option.get_action().takes_values());
            options.any(|option| option.get_long().is_some_and(|name| *word == *format!("--{name}")))
        };
        let mut command = &self.definition;
        let mut matches = &self.matches;
        let mut position = 1;
        while let Some((name, inner)) = matches.subcommand() {
            // Only global options and their values can come before the name of a subcommand.
            while let Some(word) = self.arguments.get(position).filter(|word| *word != name) {
                position += if takes_value(word) { 2 } else { 1 };
            }
            position += 1;
            matches = inner;
            command = command.find_subcommand(name).unwrap_or(command);
        }
        TypedSubcommand { definition: command, matches, position }
    }
}

/// A subcommand on the command line.
struct TypedSubcommand<'a> {
    definition: &'a Command,
    matches: &'a ArgMatches,
    /// The index in the command line at which the arguments of the subcommand begin.
    position: usize,
}

fn has_empty_variables() -> bool {
    std::env::vars_os().any(|(name, value)| value.is_empty() && name.as_encoded_bytes().starts_with(b"VERITAR_"))
}

/// Makes the command ignore empty environment variables. Compose files and CI systems often set variables to an empty
/// string.
fn without_empty_variables(command: Command) -> Command {
    let is_empty = |arg: &Arg| arg.get_env().and_then(std::env::var_os).is_some_and(|value| value.is_empty());
    let command = command.mut_args(|arg| if is_empty(&arg) { arg.env(Resettable::Reset) } else { arg });
    command.mut_subcommands(without_empty_variables)
}

impl Config {
    /// Returns the arguments of the command line, completed with the settings.
    pub(crate) fn complete<P: Parser>(&self, typed: TypedArgs<P>) -> Result<P, CliError> {
        Ok(self.parse_with_settings(&typed)?.unwrap_or(typed.args))
    }

    /// Parses the command line again with the settings. Returns `None` if no setting applies to its command.
    pub(crate) fn parse_with_settings<P: Parser>(&self, typed: &TypedArgs<P>) -> Result<Option<P>, CliError> {
        let TypedSubcommand { definition, matches, position } = typed.subcommand();
        let mut settings: Vec<OsString> = Vec::new();
        for option in definition.get_arguments() {
            if setting_name(option) == Some(ACCEPT_LOSS) {
                let may_delete = definition.get_arguments().any(|other| other.get_long() == Some(SHARED_LOSS));
                let name = if may_delete { SHARED_LOSS } else { ACCEPT_LOSS };
                settings.extend(self.acceptances().iter().map(|value| format!("--{name}={value}").into()));
            } else {
                settings.extend(self.arguments_for(option, matches).unwrap_or_default());
            }
        }
        for (key, flag) in [(ACCEPT_LOSS, SHARED_ACCEPTANCE), (RESULTS, CONFIGURED_RESULTS)] {
            if self.is_only_configured((key, flag), definition, matches) {
                settings.push(format!("--{flag}").into());
            }
        }
        if settings.is_empty() {
            return Ok(None);
        }
        let mut arguments = typed.arguments.clone();
        arguments.splice(position..position, settings);
        let complete = TypedArgs::parse(arguments).map_err(|error| CliError::Usage(error.render().to_string()))?;
        Ok(Some(complete.args))
    }

    /// Whether the command has the hidden `flag`, and gets `key` from a configuration file or from the environment.
    fn is_only_configured(&self, (key, flag): (&str, &str), definition: &Command, typed: &ArgMatches) -> bool {
        let option = |name| definition.get_arguments().find(|option| option.get_long() == Some(name));
        let Some((_, setting)) = option(flag).zip(option(key)) else { return false };
        match typed.value_source(setting.get_id().as_str()) {
            Some(source) => source == ValueSource::EnvVariable,
            None => self.values(key).is_some(),
        }
    }

    /// Returns the arguments that apply the settings for `option`, or `None` if the command line overrides them.
    fn arguments_for(&self, option: &Arg, typed: &ArgMatches) -> Option<Vec<OsString>> {
        let is_typed = |id: &str| typed.value_source(id).is_some_and(|source| source != ValueSource::DefaultValue);
        let name = setting_name(option)?;
        // The last setting of a limit or severity wins, so the file with the lowest precedence comes first.
        let files = self.files.iter().rev();
        let values: Vec<OsString> = match name {
            "limit" => {
                let limits = files.flat_map(|file| &file.limits).map(|(name, value)| format!("{name}={value}"));
                limits.chain(comma_separated_values(LIMIT_ENV)).map(OsString::from).collect()
            }
            "severity" => {
                let severities = files.flat_map(|file| &file.severity);
                let severities = severities.map(|(code, severity)| format!("{}={}", code.id, severity.as_str()));
                severities.chain(comma_separated_values(SEVERITY_ENV)).map(OsString::from).collect()
            }
            _ if is_typed(option.get_id().as_str()) => return None,
            SERIES_TABLE => self.series().map(|(table, _)| table.to_line().into()).collect(),
            // Any other source of a passphrase also overrides a configured passphrase file.
            "passphrase-file"
                if typed.ids().any(|id| id.as_str().starts_with("passphrase_") && is_typed(id.as_str())) =>
            {
                return None;
            }
            _ => {
                let key = KEYS.iter().find(|key| key.name == name)?;
                // clap reads all other variables itself, but cannot split a list of directories.
                match variable(&key.variable()) {
                    Some(list) if key.kind == ValueKind::Directories => {
                        directories(&list).into_iter().map(OsString::from).collect()
                    }
                    _ if key.kind == ValueKind::Flag => {
                        let is_set = self.values(name).is_some_and(|values| values == ["true"]);
                        return is_set.then(|| vec![OsString::from(format!("--{name}"))]);
                    }
                    _ => self.values(name).unwrap_or_default().iter().map(OsString::from).collect(),
                }
            }
        };
        let word = |value: OsString| {
            let mut word = OsString::from(format!("--{name}="));
            word.push(value);
            word
        };
        Some(values.into_iter().map(word).collect())
    }
}

/// Returns the name of `option` if configuration files can set it.
fn setting_name(option: &Arg) -> Option<&str> {
    let name = option.get_long()?;
    // The variables of these options hold lists, which veritar splits itself, so clap does not know them.
    if matches!(name, "limit" | "severity" | "rules-path" | SERIES_TABLE) {
        return Some(name);
    }
    // An option without an environment variable, such as `list --hash`, only shares its name with the setting.
    let is_setting = option.get_env().is_some() && KEYS.iter().any(|key| key.name == name);
    is_setting.then_some(name)
}
