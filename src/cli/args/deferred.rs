//! Defines the options of a command only when that command is used, which shortens the start of the program.

use std::ops::Deref;

use clap::builder::Resettable;
use clap::{ArgMatches, Args, Command, Error, FromArgMatches};

/// The options of one command. Without `IS_LAZY`, they are defined at once, for code that looks at all commands.
#[derive(Debug)]
pub(crate) struct Deferred<T, const IS_LAZY: bool>(pub(crate) Box<T>);

impl<T: Args, const IS_LAZY: bool> Args for Deferred<T, IS_LAZY> {
    fn augment_args(command: Command) -> Command {
        if !IS_LAZY {
            return T::augment_args(command);
        }
        command.defer(|command| {
            // With clap's own attribute `defer`, the doc comment of a struct would replace that of the command.
            let about = command.get_about().cloned().unwrap_or_default();
            let long_about = Resettable::from(command.get_long_about().cloned());
            T::augment_args(command).about(about).long_about(long_about)
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        T::augment_args_for_update(command)
    }
}

impl<T: FromArgMatches, const IS_LAZY: bool> FromArgMatches for Deferred<T, IS_LAZY> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        Box::from_arg_matches(matches).map(Self)
    }

    fn from_arg_matches_mut(matches: &mut ArgMatches) -> Result<Self, Error> {
        Box::from_arg_matches_mut(matches).map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.0.update_from_arg_matches(matches)
    }
}

impl<T, const IS_LAZY: bool> Deref for Deferred<T, IS_LAZY> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}
