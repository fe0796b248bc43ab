//! `veritar extract`: the trees that it writes, and what it leaves behind when it cannot finish.
//!
//! All these tests run the program. To test another build of it, set `VERITAR_PROGRAM` to its absolute path.

mod chains;
mod intact_data;
mod awkward;
mod damaged;
mod faults;
mod healthy;
mod inputs;
mod metadata;
mod report;
mod salvage;
mod selection;
mod site;
mod targets;
mod tree;
