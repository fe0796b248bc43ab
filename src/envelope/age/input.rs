//! Lends the input layer to the crate `age`, which takes ownership of its reader and never returns it.

use std::io::{self, Read};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use veritar_io::{MemorySource, Source};

use crate::layer::Layer;

/// A reader of the input layer. Clones share the layer and its position.
#[derive(Clone)]
pub(super) struct SharedInput(Arc<Mutex<State>>);

struct State {
    layer: Box<dyn Layer>,
    /// The crate reports damage as an [`io::Error`], too. An error of the input is kept here to tell the two apart.
    error: Option<io::Error>,
}

impl SharedInput {
    pub(super) fn new(layer: Box<dyn Layer>) -> Self {
        Self(Arc::new(Mutex::new(State { layer, error: None })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the error of the input, if reading has failed.
    pub(super) fn check(&self) -> io::Result<()> {
        self.lock().error.take().map_or(Ok(()), Err)
    }

    /// Takes the layer back. Any remaining clone is at the end of its input afterwards.
    pub(super) fn into_layer(self) -> Box<dyn Layer> {
        let empty: Box<dyn Source> = Box::new(MemorySource::new(Vec::new()));
        std::mem::replace(&mut self.lock().layer, Box::new(empty))
    }
}

impl Read for SharedInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut state = self.lock();
        match state.layer.take(buffer.len()) {
            Ok(Some(chunk)) => Read::read(&mut &*chunk.bytes, buffer),
            Ok(None) => Ok(0),
            Err(error) => {
                state.error = Some(error);
                Err(io::Error::other("the input could not be read"))
            }
        }
    }
}
