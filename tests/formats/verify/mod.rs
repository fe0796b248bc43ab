//! Verdicts on intact, damaged and hostile archives, and the repair of damaged ones.

mod budget;
mod healthy;
mod shortcuts;
mod content;
mod corpus;
mod data_folders;
mod evidence;
mod exit_codes;
mod extract;
mod gallery;
mod rare_faults;
mod hostile;
mod library;
mod limits;
mod matrix;
mod memory;
pub mod parity;
pub mod places;
mod repair;
pub mod same_verdict;
mod second_pass;
mod several_products;
mod failed_jobs;
mod split;
mod verdicts;
