//! Tests of the command line: options, configuration, output and the smaller commands.
//!
//! `project` tests the manual, the examples and the packages.

#![expect(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]
#![expect(unreachable_pub, reason = "the modules of a test program are not exported")]

mod added_rules;
mod advice;
mod agreement;
mod audit_options;
mod backup_options;
mod basics;
mod compared;
mod completions;
mod config;
mod core_dumps;
mod diff;
mod diff_directory;
mod everyday;
mod find;
mod first_steps;
mod help;
mod inputs;
mod job;
mod later_formats;
mod library;
mod log;
mod many;
mod names;
mod needed_digests;
mod objects;
mod old_archives;
mod option_laws;
mod other_checksums;
mod other_programs;
mod outputs;
mod own_rules;
mod passwords;
mod passphrase_files;
mod project;
mod reading_once;
mod reading_options;
mod rules_drafts;
mod rules_from_several;
mod rules_init;
mod rules_test;
mod saved_texts;
mod scale;
mod secrets_in_urls;
mod seen_faults;
mod servers;
mod shelf;
mod short_reports;
mod site;
mod stored;
mod suffixes;
mod terminal;
mod texts;
mod trust;
mod unlock_swarm;
mod wrappers;
