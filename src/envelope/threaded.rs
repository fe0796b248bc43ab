//! Runs a layer on its own thread, which decodes at most [`QUEUE_CHUNKS`] chunks ahead of the reader.

use std::io;
use std::sync::mpsc::{Receiver, sync_channel};
use std::thread::JoinHandle;

use bytes::Bytes;
use veritar_io::{BufferedSource, CHUNK_BYTES, ChunkStream};

use crate::layer::{Decoder, Layer};
use crate::layer_report::LayerReport;

/// Eight chunks of 256 KiB even out the speeds of both threads and still fit into the second-level cache.
const QUEUE_CHUNKS: usize = 8;

/// Moves `layer` to a thread called `name`. Bytes, errors and reports stay the same. If the result is dropped before
/// its end, the thread stops without reading on.
///
/// # Errors
/// No thread could be started.
pub(crate) fn on_own_thread(mut layer: Box<dyn Layer>, name: &str) -> io::Result<Box<dyn Layer>> {
    let (sender, receiver) = sync_channel::<io::Result<Bytes>>(QUEUE_CHUNKS);
    let worker = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        loop {
            match layer.take(CHUNK_BYTES) {
                Ok(Some(chunk)) => {
                    if sender.send(Ok(chunk.bytes)).is_err() {
                        return Ok(Vec::new());
                    }
                }
                Ok(None) => break,
                // The reader gets the error; closing the layer would only repeat it.
                Err(error) => {
                    let kind = error.kind();
                    let _ = sender.send(Err(error));
                    return Err(kind.into());
                }
            }
        }
        drop(sender);
        layer.close()
    })?;
    Ok(Box::new(BufferedSource::new(ThreadedLayer { receiver: Some(receiver), worker })))
}

struct ThreadedLayer {
    receiver: Option<Receiver<io::Result<Bytes>>>,
    worker: JoinHandle<io::Result<Vec<LayerReport>>>,
}

impl ChunkStream for ThreadedLayer {
    fn next(&mut self) -> io::Result<Option<Bytes>> {
        self.receiver.as_ref().and_then(|receiver| receiver.recv().ok()).transpose()
    }
}

impl Decoder for ThreadedLayer {
    fn finish(mut self) -> io::Result<Vec<LayerReport>> {
        self.receiver = None;
        self.worker.join().map_err(|_| io::Error::other("a decoder thread panicked"))?
    }
}
