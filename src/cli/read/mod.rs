//! Finds and reads archives on behalf of the commands.

pub(crate) mod archive_files;
pub(crate) mod audit_run;
pub(crate) mod batch;
pub(crate) mod charset;
pub(crate) mod inspect;
pub(crate) mod member_names;
pub(crate) mod member_source;
pub(crate) mod objects;
pub(crate) mod other_files;
pub(crate) mod restore_audit;
pub(crate) mod saved_reports;
pub(crate) mod search;
pub(crate) mod stored;
