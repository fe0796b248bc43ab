//! One module for each command, with its own options. Commands do not import each other.

pub(crate) mod audit;
pub(crate) mod backup;
pub(crate) mod cat;
pub(crate) mod completions;
pub(crate) mod config;
pub(crate) mod diff;
pub(crate) mod explain;
pub(crate) mod extract;
pub(crate) mod find;
pub(crate) mod job;
pub(crate) mod list;
pub(crate) mod man;
pub(crate) mod prune;
pub(crate) mod rehearse;
pub(crate) mod repair;
pub(crate) mod restore;
pub(crate) mod restore_script;
pub(crate) mod rules;
pub(crate) mod schema;
pub(crate) mod series;
pub(crate) mod show;
pub(crate) mod status;
pub(crate) mod unlock_swarm;
pub(crate) mod verify;
