//! The integration tests, one module per topic.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "tests panic to fail and print why they are skipped"
)]
#![expect(unreachable_pub, reason = "the modules of a test binary are not exported")]

mod ambiguous;
mod audit;
mod audit_images;
mod audit_packed;
mod audit_rehearsals;
mod audit_restore;
mod audit_restore_registry;
mod audit_sets;
mod audit_shared;
mod build;
mod by_content;
mod builtin;
mod builtin_dtr;
mod builtin_swarm;
mod builtin_ucp;
mod cli;
mod cli_compared;
mod cli_config;
mod cli_many;
mod cli_outputs;
mod cli_trust;
mod completions;
mod compression;
mod corpus;
mod cpio;
mod data_folders;
mod diff;
mod docs;
mod dumps;
mod engine;
mod evidence;
mod examples;
mod extraction;
mod find;
mod formats;
mod gallery;
mod gzip_threads;
mod histories;
mod hostile;
mod html;
mod library;
mod limits;
mod job;
mod job_swarm;
mod listing;
mod listing_evidence;
mod mangled;
mod matrix;
mod memory;
mod names;
mod nested;
mod object;
mod openpgp;
mod openpgp_encryption;
mod openpgp_interop;
mod openpgp_packets;
mod openpgp_signatures;
mod packers;
mod packaging;
mod parity;
mod passphrase_files;
mod other_formats;
mod others;
mod places;
mod probe;
mod readers;
mod backup;
mod recorded;
mod rehearse;
mod repair;
mod roots;
mod rows;
mod rule;
mod rule_features;
mod rules_from_several;
mod rules_init;
mod rules_test;
mod salvage;
mod saved_images;
mod saved_texts;
mod schema;
mod shell;
mod support;
mod tar;
mod terminal;
mod threads;
mod unlock_swarm;
mod verdicts;
mod volumes;
