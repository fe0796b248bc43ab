//! Runs one stage of a stream on its own thread, ahead of the reader. For example, the next chunk is decrypted while
//! the current one is being read.

use std::collections::VecDeque;
use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::thread::JoinHandle;

/// Applies a function with state `S` to each input `I`, and yields the outputs `O` in the same order. The caller
/// decides how many inputs to push ahead.
pub struct ReadAhead<S, I, O>(Worker<S, I, O>);

enum Worker<S, I, O> {
    Caller { state: S, step: fn(&mut S, I) -> O, outputs: VecDeque<O> },
    Thread { inputs: Sender<I>, outputs: Receiver<O>, thread: JoinHandle<S>, pending: usize },
}

impl<S: Send + 'static, I: Send + 'static, O: Send + 'static> ReadAhead<S, I, O> {
    /// Runs the step in the caller's thread.
    pub fn in_caller(state: S, step: fn(&mut S, I) -> O) -> Self {
        Self(Worker::Caller { state, step, outputs: VecDeque::new() })
    }

    /// Runs the step on a new thread called `name`.
    ///
    /// # Errors
    /// No thread could be started.
    pub fn on_thread(mut state: S, step: fn(&mut S, I) -> O, name: &str) -> io::Result<Self> {
        let (inputs, receiver) = channel::<I>();
        let (sender, outputs) = channel::<O>();
        let thread = std::thread::Builder::new().name(name.to_owned()).spawn(move || {
            while let Ok(input) = receiver.recv() {
                if sender.send(step(&mut state, input)).is_err() {
                    break;
                }
            }
            state
        })?;
        Ok(Self(Worker::Thread { inputs, outputs, thread, pending: 0 }))
    }

    /// Returns the number of inputs whose outputs have not been pulled yet.
    pub fn pending(&self) -> usize {
        match &self.0 {
            Worker::Caller { outputs, .. } => outputs.len(),
            Worker::Thread { pending, .. } => *pending,
        }
    }

    /// Passes in the next input.
    pub fn push(&mut self, input: I) {
        match &mut self.0 {
            Worker::Caller { state, step, outputs } => outputs.push_back(step(state, input)),
            Worker::Thread { inputs, pending, .. } => {
                // If the thread panicked, `pull` reports it.
                let _ = inputs.send(input);
                *pending += 1;
            }
        }
    }

    /// Returns the output for the oldest pending input, or `None` if no input is pending.
    ///
    /// # Errors
    /// The thread panicked.
    pub fn pull(&mut self) -> io::Result<Option<O>> {
        match &mut self.0 {
            Worker::Caller { outputs, .. } => Ok(outputs.pop_front()),
            Worker::Thread { pending: 0, .. } => Ok(None),
            Worker::Thread { outputs, pending, .. } => {
                *pending -= 1;
                outputs.recv().map(Some).map_err(|_| panicked())
            }
        }
    }

    /// Waits for the step to end, and returns its final state.
    ///
    /// # Errors
    /// The thread panicked.
    pub fn finish(self) -> io::Result<S> {
        match self.0 {
            Worker::Caller { state, .. } => Ok(state),
            Worker::Thread { inputs, thread, .. } => {
                drop(inputs);
                thread.join().map_err(|_| panicked())
            }
        }
    }
}

fn panicked() -> io::Error {
    io::Error::other("a decrypting thread panicked; please report this")
}
