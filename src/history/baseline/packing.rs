//! Compresses the items of a large baseline in its receipt. Most readers of a receipt never unpack them.

use std::collections::BTreeMap;
use std::io::{self, BufReader, BufWriter, Read as _};

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::comparison::Baseline;

/// A baseline with more items is packed. `status` reads all receipts, and would spend most of its time on plain items.
const MAX_PLAIN_ITEMS: usize = 32;

/// No baseline has as much text.
const MAX_UNPACKED_BYTES: u64 = 256 << 20;

impl Baseline {
    /// Packs the items if there are many. [`Self::unpack`] must precede the next comparison.
    pub(crate) fn pack(&mut self) {
        for joined in &mut self.joined {
            joined.pack();
        }
        pack_if_large(&mut self.items, &mut self.packed_items);
        pack_if_large(&mut self.arrivals, &mut self.packed_arrivals);
    }

    /// Restores the items of a baseline from a receipt.
    ///
    /// # Errors
    /// The packed items are damaged.
    pub fn unpack(&mut self) -> io::Result<()> {
        if let Some(text) = self.packed_items.take() {
            self.items = unpacked(&text)?;
        }
        if let Some(text) = self.packed_objects.take() {
            self.items.append(&mut unpacked(&text)?);
        }
        if let Some(text) = self.packed_arrivals.take() {
            self.arrivals = unpacked(&text)?;
        }
        self.joined.iter_mut().try_for_each(Self::unpack)
    }
}

fn pack_if_large<T: Serialize>(items: &mut BTreeMap<String, T>, text: &mut Option<String>) {
    if items.len() > MAX_PLAIN_ITEMS
        && let Ok(packed) = packed(items)
    {
        *text = Some(packed);
        items.clear();
    }
}

fn packed<T: Serialize>(items: &BTreeMap<String, T>) -> io::Result<String> {
    let mut out = BufWriter::new(GzEncoder::new(Vec::new(), Compression::default()));
    serde_json::to_writer(&mut out, items)?;
    Ok(BASE64_STANDARD.encode(out.into_inner()?.finish()?))
}

fn unpacked<T: DeserializeOwned>(text: &str) -> io::Result<BTreeMap<String, T>> {
    let compressed = BASE64_STANDARD.decode(text).map_err(io::Error::other)?;
    let json = GzDecoder::new(compressed.as_slice()).take(MAX_UNPACKED_BYTES);
    Ok(serde_json::from_reader(BufReader::new(json))?)
}
