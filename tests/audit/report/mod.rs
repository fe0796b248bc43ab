//! The formats of reports and listings, checked by the programs that read them.

mod evidence;
mod formats;
mod html;
mod listing;
mod listing_evidence;
mod schema;
