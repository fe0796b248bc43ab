//! The command line: options, configuration, output and the smaller commands.

mod basics;
mod compared;
mod completions;
mod config;
mod core_dumps;
mod diff;
mod find;
mod job;
mod many;
mod names;
mod outputs;
mod passphrase_files;
mod rules_from_several;
mod rules_init;
mod rules_test;
mod saved_texts;
mod secrets_in_urls;
mod terminal;
mod trust;
mod unlock_swarm;
mod audit_options;
mod backup_options;
mod reading_options;
mod rules_drafts;
mod help;
mod short_reports;
