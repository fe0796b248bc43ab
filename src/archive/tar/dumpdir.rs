//! Parses the payload of a member with the typeflag `D`, in which GNU tar lists a directory of an incremental backup.
//!
//! Each entry is a letter, a name and a NUL; one more NUL ends the list. See "Dumpdir" in the GNU tar manual.

/// Counts the entries of a directory listing, which may arrive in pieces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Dumpdir {
    /// Files in this archive (`Y`).
    pub archived: u64,
    /// Files that did not change, and are in an earlier archive (`N`).
    pub unchanged: u64,
    /// Subdirectories (`D`).
    pub directories: u64,
    /// Renames and temporary names (`R`, `T`, `X`).
    pub renames: u64,
    /// Entries with an unknown letter or without a name.
    pub malformed: u64,
    state: State,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum State {
    #[default]
    AwaitingLetter,
    InName {
        is_empty: bool,
        letter: u8,
    },
    Ended,
    /// Data follows the final NUL; it counts as one malformed entry.
    InTrailingData,
}

impl Dumpdir {
    /// Reads the next bytes of the payload.
    pub fn feed(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.state = match (self.state, *byte) {
                (State::AwaitingLetter | State::Ended, 0) => State::Ended,
                (State::AwaitingLetter, letter) => State::InName { is_empty: true, letter },
                (State::InName { is_empty, letter }, 0) => {
                    self.count(letter, is_empty);
                    State::AwaitingLetter
                }
                (State::InName { letter, .. }, _) => State::InName { is_empty: false, letter },
                (State::Ended, _) => {
                    self.malformed = self.malformed.saturating_add(1);
                    State::InTrailingData
                }
                (State::InTrailingData, _) => return,
            };
        }
    }

    /// Whether the final NUL was read.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.state == State::Ended
    }

    fn count(&mut self, letter: u8, is_empty: bool) {
        let counter = match letter {
            b'Y' | b'N' | b'D' if is_empty => &mut self.malformed,
            b'Y' => &mut self.archived,
            b'N' => &mut self.unchanged,
            b'D' => &mut self.directories,
            // An empty target of a rename refers to the temporary name.
            b'R' | b'T' | b'X' => &mut self.renames,
            _ => &mut self.malformed,
        };
        *counter = counter.saturating_add(1);
    }
}

/// In a pax header, only the path and the times of the directory come before its listing.
pub(super) const PAX_START_BYTES: usize = 8192;

/// Returns the limit for a pax header that begins with `start`. One with a listing may exceed the `usual` limit.
pub(super) fn max_pax_bytes(start: &[u8], usual: u64) -> u64 {
    /// With the default limit, this is enough for half a million mails in one directory.
    const LISTING_FACTOR: u64 = 32;
    let has_listing = memchr::memmem::find(start, b" GNU.dumpdir=").is_some();
    if has_listing { usual.saturating_mul(LISTING_FACTOR) } else { usual }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_entries_in_pieces_of_any_size() {
        let text = b"Yfile\0Nold\0Ddir\0Ra\0Tb\0Q?\0Y\0\0";
        for size in [1, 2, 3, text.len()] {
            let mut list = Dumpdir::default();
            for bytes in text.chunks(size) {
                list.feed(bytes);
            }
            assert!(list.is_complete());
            let counts = (list.archived, list.unchanged, list.directories, list.renames, list.malformed);
            assert_eq!(counts, (1, 1, 1, 2, 2));
        }
        let mut trailing = Dumpdir::default();
        for bytes in b"Yfile\0\0data".chunks(1) {
            trailing.feed(bytes);
        }
        assert_eq!(trailing.malformed, 1);
        let mut incomplete = Dumpdir::default();
        incomplete.feed(b"Yfile\0");
        assert!(!incomplete.is_complete());
    }
}
