//! Audits of clusters with a history of nightly backups.

mod healthy;
mod law;
mod mishaps;
mod points;
mod site;
