//! Opens layer after layer until the content is in no known layer format.

use std::io;

use veritar_core::{Depth, Finding, Limits, Location, OpensslOptions, SecretProvider, code};
use veritar_io::Source;

use crate::layer::{Layer, OpenedLayer};
use crate::layer_report::{Format, LayerReport};
use crate::mangled::{DiagnosedLayer, InputTrace, TracedInput};
use crate::salvage::SalvagedArchive;
use crate::sniff::{has_long_magic, sniff};
use crate::threaded::on_own_thread;
use crate::trust::TrustPolicy;
use crate::{age, bzip2, compress, gzip, lz4, lzip, openpgp, openssl, parallel_inflate, xz, zstd};

/// A format is detected from this many bytes. So many are needed because text may precede an armored message.
const HEAD_BYTES: usize = 4096;

/// An archive with all its layers open.
pub struct LayerStack {
    /// The innermost layer: read the archive from it, then close it.
    pub layer: Box<dyn Layer>,
    /// The depth of the archive itself.
    pub depth: Depth,
    /// The formats of the layers, outermost first.
    pub formats: Vec<Format>,
    /// The whole archive, if it was [salvaged](super::salvage).
    pub salvaged: Option<Box<SalvagedArchive>>,
}

/// The result of opening all layers.
pub enum Unwrapped {
    /// The archive can be read.
    Readable(LayerStack),
    /// A layer could not be opened. All are closed; these are their reports, outermost first.
    Unreadable(Vec<LayerReport>),
}

/// The settings for opening layers.
#[derive(Clone)]
pub struct LayerOptions {
    /// The limits, with the budget of the archive.
    pub limits: Limits,
    /// Whose signatures are checked, and whether unauthenticated content is accepted.
    pub trust: TrustPolicy,
    /// The options of `openssl enc` that are tried in addition to the usual ones.
    pub openssl_enc: Option<OpensslOptions>,
    /// With more than one, each layer runs on its own thread.
    pub threads: usize,
    /// Whether the content may be any binary data, so that a further layer needs a [long magic](has_long_magic).
    pub may_hold_any_data: bool,
}

impl LayerOptions {
    /// Opens layers in the caller's thread, and accepts no unauthenticated content.
    pub fn within(limits: &Limits) -> Self {
        Self {
            limits: limits.clone(),
            trust: TrustPolicy::default(),
            openssl_enc: None,
            threads: 1,
            may_hold_any_data: false,
        }
    }
}

/// Opens the layers of `source`, up to `Limits::layers`.
///
/// # Errors
/// The input could not be read, or a secret could not be fetched.
pub fn open_layers(
    source: Box<dyn Source>,
    options: &LayerOptions,
    secrets: &mut dyn SecretProvider,
) -> io::Result<Unwrapped> {
    open_all(source, options, secrets, false)
}

/// Gives the same result as [`open_layers`]. If there are enough threads, the first gzip layer is decoded on several
/// of them, which takes more memory and processor time.
pub fn open_in_parallel(
    source: Box<dyn Source>,
    options: &LayerOptions,
    secrets: &mut dyn SecretProvider,
) -> io::Result<Unwrapped> {
    open_all(source, options, secrets, options.threads >= parallel_inflate::MIN_THREADS)
}

fn open_all(
    source: Box<dyn Source>,
    options: &LayerOptions,
    secrets: &mut dyn SecretProvider,
    is_gzip_parallel: bool,
) -> io::Result<Unwrapped> {
    let (limits, threads) = (&options.limits, options.threads);
    let is_threaded = threads > 1;
    let reads_ahead = source.reads_ahead();
    let mut layer: Box<dyn Layer> = Box::new(source);
    if is_threaded && !reads_ahead {
        layer = on_own_thread(layer, "read")?;
    }
    let mut depth = Depth::default();
    let mut formats = Vec::new();
    loop {
        let head = layer.peek(HEAD_BYTES)?;
        let head = head.get(..HEAD_BYTES).unwrap_or(head);
        let needs_long_magic = options.may_hold_any_data && !formats.is_empty();
        let Some(format) = sniff(head).filter(|format| !needs_long_magic || has_long_magic(*format, head)) else {
            return Ok(Unwrapped::Readable(LayerStack { layer, depth, formats, salvaged: None }));
        };
        if u64::from(depth.0) >= limits.layers {
            return Ok(Unwrapped::Unreadable(refuse(layer, format, too_many_layers(format, depth))?));
        }
        // The trace of the layer's input shows the cause if the layer turns out to be damaged.
        let trace = InputTrace::default();
        let traced = |layer| -> Box<dyn Layer> { Box::new(TracedInput::new(layer, &trace)) };
        let opened = if format == Format::Gzip && is_gzip_parallel && !formats.contains(&format) {
            OpenedLayer::Readable(gzip::open_in_parallel(layer, traced, depth, limits, threads))
        } else {
            open_layer(format, traced(layer), depth, options, secrets)?
        };
        match opened {
            OpenedLayer::Readable(inner) => layer = Box::new(DiagnosedLayer::new(inner, trace)),
            OpenedLayer::Unreadable(mut reports) => {
                trace.add_causes(&mut reports);
                return Ok(Unwrapped::Unreadable(reports));
            }
        }
        if is_threaded {
            layer = on_own_thread(layer, format.as_str())?;
        }
        formats.push(format);
        depth = depth.inner();
    }
}

/// The finding for a layer at `depth` that exceeds the limit on layers.
pub(crate) fn too_many_layers(format: Format, depth: Depth) -> Finding {
    let needed = u64::from(depth.0).saturating_add(1);
    let message = format!("{format} layer inside {} others; --limit layers={needed} allows it", depth.0);
    Finding::new(&code::LIMIT_REACHED, Location::at(depth, 0), message)
}

/// Opens one layer, whose format is known.
///
/// # Errors
/// The input could not be read, or a secret could not be fetched.
pub fn open_layer(
    format: Format,
    layer: Box<dyn Layer>,
    depth: Depth,
    options: &LayerOptions,
    secrets: &mut dyn SecretProvider,
) -> io::Result<OpenedLayer> {
    let LayerOptions { ref limits, ref trust, openssl_enc, threads, .. } = *options;
    Ok(match format {
        Format::Gzip => OpenedLayer::Readable(gzip::open_gzip(layer, depth, limits)),
        Format::Zstd => OpenedLayer::Readable(zstd::open_zstd(layer, depth, limits)),
        Format::Xz => OpenedLayer::Readable(xz::open_xz(layer, depth, limits, threads)),
        Format::Bzip2 => OpenedLayer::Readable(bzip2::open_bzip2(layer, depth, limits, threads)),
        Format::Lzip => OpenedLayer::Readable(lzip::open_lzip(layer, depth, limits)),
        Format::Lz4 => OpenedLayer::Readable(lz4::open_lz4(layer, depth, limits)),
        Format::Compress => OpenedLayer::Readable(compress::open_compress(layer, depth, limits)),
        Format::Age => age::open_age(layer, depth, limits, secrets)?,
        Format::OpenSsl => openssl::open(layer, depth, limits, openssl_enc, secrets)?,
        Format::OpenPgp => openpgp::open_openpgp(layer, depth, limits, trust, secrets, threads)?,
        Format::Zip | Format::Tar | Format::Cpio | Format::File | Format::Folder => {
            let message = format!("{format} layer is not supported by this version");
            let finding = Finding::new(&code::WRAPPER_UNSUPPORTED, Location::at(depth, 0), message);
            OpenedLayer::Unreadable(refuse(layer, format, finding)?)
        }
    })
}

/// Gives up on a layer of `format` because of `finding`. Closes the outer layers, and returns all reports.
fn refuse(layer: Box<dyn Layer>, format: Format, finding: Finding) -> io::Result<Vec<LayerReport>> {
    let mut report = LayerReport::new(format, finding.location.depth);
    report.findings.push(finding);
    let mut reports = layer.close()?;
    reports.push(report);
    Ok(reports)
}
