//! Compares each census of a series with a baseline, and finds the items that were lost.
//!
//! A comparison with the previous backup would find a loss normal on its second night. The baseline therefore keeps a
//! lost item until it returns or the user accepts the loss.

mod acceptance;
mod accepted_losses;
mod ancestry;
mod arrivals;
mod comparison;
mod keys;
mod loss;
mod moves;
mod omissions;
mod packing;
mod protection;
mod readable;
mod refills;
mod returns;
mod scrambled_siblings;
mod sealing;
mod severity;
mod tracked;

pub use acceptance::{AcceptedLoss, ItemChoices};
pub use comparison::Baseline;
pub use loss::{Loss, Sighting};
pub use severity::LossCause;
