//! Saves a [`Witness`] on another thread, so that no client's write waits for `starts.json`.

use super::starts;
use super::witness::Witness;
use crate::local::console::warn;
use std::io;
use std::path::PathBuf;
use std::thread::{self, JoinHandle};

/// How often the event loop looks whether a save has ended, in microseconds.
const POLL_INTERVAL_US: u64 = 2_000;

/// Writes the `starts.json` of one directory, one save at a time.
#[derive(Debug)]
pub(super) struct Saver {
    directory: PathBuf,
    /// The save in progress.
    thread: Option<JoinHandle<io::Result<()>>>,
    next_poll_us: u64,
    /// Whether a failure is reported. It is not if the previous save has failed too.
    warns: bool,
}

impl Saver {
    pub fn new(directory: PathBuf) -> Self {
        Saver { directory, thread: None, next_poll_us: 0, warns: true }
    }

    /// Returns when to call [`Saver::wake`], in microseconds.
    pub fn wakes_at_us(&self, witness: &Witness) -> Option<u64> {
        if self.thread.is_some() { Some(self.next_poll_us) } else { witness.save_due_us() }
    }

    /// Begins or finishes a save, without blocking. Returns whether there is a new count to announce.
    pub fn wake(&mut self, witness: &mut Witness, now_us: u64) -> bool {
        if self.wakes_at_us(witness).is_none_or(|due_us| due_us > now_us) {
            return false;
        }
        self.next_poll_us = now_us + POLL_INTERVAL_US;
        if self.thread.is_some() {
            return self.poll(witness, now_us);
        }
        self.begin(witness, now_us);
        false
    }

    /// Saves everything that is left, and waits for that. Returns whether there is a new count to announce.
    pub fn flush(mut self, witness: &mut Witness) -> bool {
        let synced_count = witness.synced_count();
        // A member that is stopping cannot try again, and its directory stays valid, so a failure needs no warning.
        if let Some(thread) = self.thread.take() {
            match join(thread) {
                Ok(()) => witness.finish_save(),
                Err(_) => witness.fail_save(0),
            }
        }
        if witness.save_due_us().is_some() {
            let starts = witness.begin_save(u64::MAX);
            if starts.update(&self.directory, witness.synced_count()).is_ok() {
                witness.finish_save();
            }
        }
        witness.synced_count() > synced_count
    }

    fn begin(&mut self, witness: &mut Witness, now_us: u64) {
        let starts = witness.begin_save(now_us);
        let synced_count = witness.synced_count();
        let directory = self.directory.clone();
        let save = move || starts.update(&directory, synced_count);
        match thread::Builder::new().name(starts::FILE.to_string()).spawn(save) {
            Ok(thread) => self.thread = Some(thread),
            Err(error) => self.fail(witness, &error, now_us),
        }
    }

    /// Ends the save if its thread has. Returns whether there is a new count to announce.
    fn poll(&mut self, witness: &mut Witness, now_us: u64) -> bool {
        let Some(thread) = self.thread.take_if(|thread| thread.is_finished()) else { return false };
        let synced_count = witness.synced_count();
        match join(thread) {
            Ok(()) => {
                self.warns = true;
                witness.finish_save();
            }
            Err(error) => self.fail(witness, &error, now_us),
        }
        witness.synced_count() > synced_count
    }

    fn fail(&mut self, witness: &mut Witness, error: &io::Error, now_us: u64) {
        witness.fail_save(now_us);
        if self.warns {
            warn(format_args!(
                "{error}. The member keeps serving and tries again, but until then a backup may not be detected as old"
            ));
        }
        self.warns = false;
    }
}

fn join(thread: JoinHandle<io::Result<()>>) -> io::Result<()> {
    thread.join().expect("writing a file does not panic")
}

impl Drop for Saver {
    /// Waits for the save in progress, which could otherwise replace a later version of the file.
    fn drop(&mut self) {
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}
