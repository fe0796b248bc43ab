//! Tests of the crates `backup` and `history`: writing archives, running products, publishing and retention.

#![expect(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]
#![expect(clippy::print_stdout, reason = "the harness shows what a failed test has printed")]
#![expect(unreachable_pub, reason = "the modules of a test program are not exported")]

mod age;
mod all;
mod any_command;
mod background;
mod by_command;
mod command_path;
mod downtime;
mod downtime_live;
mod dtr;
mod encrypt;
mod everyday_runs;
mod fake_client;
mod fixture;
mod hidden_names;
mod images;
mod joined_series;
mod last_copies;
mod leaks;
mod levels;
mod live_sqlite;
mod lost_objects;
mod msr;
mod named_paths;
mod new_warnings;
mod notify;
mod pack;
mod passwords;
mod pipeline;
mod products_live;
mod publish;
mod publish_failed;
mod publish_faults;
mod publish_mount;
mod publish_retention;
mod publish_shared;
mod readiness;
mod retention_history;
mod retention_incidents;
mod retention_model;
mod run;
mod series;
mod status;
mod swarm;
mod swarm_live;
mod swarm_restore;
mod target_faults;
mod ucp;
mod ucp_api;
mod units;
mod write;
