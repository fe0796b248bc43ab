//! Holds members on their way from the reading thread to the merging thread. Their content is shared, not copied.

use veritar_core::{Attribute, Entry, OtherTimes, to_u64};

use super::Verifier;
use super::member::MemberStart;

/// A batch is full with this many members, or if they keep this much memory alive.
const MAX_MEMBERS: usize = 512;
const MAX_BYTES: u64 = 512 << 10;

/// Members that follow each other. All but the last one are whole.
#[derive(Default)]
pub(super) struct MemberBatch {
    members: Vec<BatchedMember>,
    /// The link target, user, group and path of one member after another.
    texts: Vec<u8>,
    /// The size of the texts, the attributes and the content.
    bytes: usize,
}

struct BatchedMember {
    numbers: Entry<'static>,
    text_lengths: [usize; 4],
    attributes: Box<[Attribute]>,
    times: Option<OtherTimes>,
    start: MemberStart,
}

impl MemberBatch {
    pub(super) fn push(&mut self, entry: &Entry<'_>, times: Option<OtherTimes>) {
        let texts = [entry.link, entry.uname, entry.gname, entry.path];
        for text in texts.iter().filter(|text| !text.is_empty()) {
            self.texts.extend_from_slice(text);
            self.bytes += text.len();
        }
        for attribute in entry.attributes {
            self.bytes += size_of::<Attribute>() + attribute.name.len() + attribute.value.len();
        }
        self.members.push(BatchedMember {
            numbers: Entry { path: b"", link: b"", uname: b"", gname: b"", attributes: &[], ..*entry },
            text_lengths: texts.map(<[u8]>::len),
            attributes: entry.attributes.into(),
            times,
            start: MemberStart::default(),
        });
    }

    pub(super) fn last_path(&self) -> &[u8] {
        let length = self.members.last().map_or(0, |BatchedMember { text_lengths: [.., path], .. }| *path);
        &self.texts[self.texts.len() - length..]
    }

    /// Adds the content of the last member.
    pub(super) fn set_start(&mut self, start: MemberStart) {
        self.bytes += start.bytes.len();
        if let Some(member) = self.members.last_mut() {
            member.start = start;
        }
    }

    pub(super) fn is_full(&self) -> bool {
        // The content is part of larger buffers, which also hold all that lies between the members.
        let ends = self.members.first().zip(self.members.last());
        let span = ends.map_or(0, |(first, last)| last.numbers.offset.abs_diff(first.numbers.offset));
        self.members.len() >= MAX_MEMBERS || span.max(to_u64(self.bytes)) >= MAX_BYTES
    }

    pub(super) fn entries(&self) -> impl ExactSizeIterator<Item = Entry<'_>> {
        let mut texts = self.texts.as_slice();
        self.members.iter().map(move |BatchedMember { numbers, text_lengths, attributes, .. }| {
            let [link, uname, gname, path] = text_lengths.map(|length| texts.split_off(..length).unwrap_or_default());
            Entry { path, link, uname, gname, attributes, ..*numbers }
        })
    }

    pub(super) fn pass_to(&self, verifier: &mut Verifier<'_>) {
        for (entry, BatchedMember { times, start, .. }) in self.entries().zip(&self.members) {
            verifier.begin(&entry, *times, start);
            if start.is_whole {
                verifier.end(true);
            }
        }
    }

    pub(super) fn clear(&mut self) {
        self.members.clear();
        self.texts.clear();
        self.bytes = 0;
    }
}
