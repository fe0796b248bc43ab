//! Parsing and walking tar, cpio and zip archives, compared with other readers.

mod ambiguous;
mod cpio;
mod initramfs;
mod mangled;
mod nested;
mod other_formats;
mod others;
pub mod packers;
mod readers;
pub mod salvage;
mod tar;
mod volumes;
pub mod zip;
