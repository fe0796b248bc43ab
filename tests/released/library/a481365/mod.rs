//! Uses everything that release a481365 documented.

mod parsing;
mod reading;
mod types;
mod values;
mod verifying;
mod writing;
