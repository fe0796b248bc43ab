//! The built-in rule sets, tested with generated backups of each product.

mod dtr;
mod incomplete;
mod named;
pub mod sets;
mod swarm;
pub mod ucp;
