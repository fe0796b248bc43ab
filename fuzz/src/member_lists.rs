//! The lists in which stored results keep the members of archives.

use std::io::{self, Cursor, Write};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use veritar_core::{Entry, KnownSecrets, UsedSecret};
use veritar_verify::{
    Archive, ArchiveReader, Digests, Error, ListTarget, ListedFile, MemberDigester, NameFilter, PendingList,
    ReadOptions, StoredList,
};

use crate::limits;
use crate::pieces::whole;
use crate::seeds::{self, Seeds};

/// The metadata and the digests of each member.
type Members = Vec<(String, Option<Digests>)>;

/// Reads the input as a list, and as an archive whose list must have the same members.
pub(crate) fn member_lists(data: &[u8]) {
    let _ = replayed(data, NameFilter::of_pattern(b"e").as_ref());
    if let Some((members, list)) = recorded(data) {
        assert_eq!(replayed(&list, None).expect("veritar reads its own list"), members);
    }
}

pub(crate) fn seeds() -> Seeds {
    let archives = seeds::corpus(&[".tar", ".cpio", ".zip"]);
    let lists = archives.iter().filter_map(|archive| recorded(archive)).map(|(_, list)| list).collect();
    [lists, archives].concat()
}

/// Returns the members of an archive and its list, if it gets one.
fn recorded(data: &[u8]) -> Option<(Members, Vec<u8>)> {
    let target = MemoryTarget::default();
    let archive = Archive::from_source("input", whole(&Bytes::copy_from_slice(data)));
    let options = ReadOptions { limits: limits(), threads: 1, ..ReadOptions::default() };
    let archive = archive.listed_in(Some(Arc::new(target.clone())));
    let reader = ArchiveReader::open(archive, &options, &mut KnownSecrets::default()).ok()?;

    let mut members = Members::new();
    let add = |entry, digests| {
        members.push((entry, digests));
        ControlFlow::Continue(())
    };
    let sink = MemberDigester::new(&options, |entry: &Entry<'_>| Some(format!("{entry:?}")), add);
    reader.read(sink, |sink| sink.finish().map_err(Error::from)).ok()?;
    let list = target.published.lock().expect("no thread has panicked").take()?;
    Some((members, list))
}

fn replayed(list: &[u8], filter: Option<&NameFilter>) -> Result<Members, Error> {
    let mut members = Members::new();
    let list = StoredList::new("input".to_owned(), ListedFile::default(), Box::new(Cursor::new(list.to_vec())));
    list.replay(filter, &mut |member| {
        member.findings().for_each(drop);
        members.push((format!("{:?}", member.entry), member.digests));
        ControlFlow::Continue(())
    })?;
    Ok(members)
}

#[derive(Debug, Clone, Default)]
struct MemoryTarget {
    written: Vec<u8>,
    published: Arc<Mutex<Option<Vec<u8>>>>,
}

impl ListTarget for MemoryTarget {
    fn begin(&self, _: &[UsedSecret]) -> Option<Box<dyn PendingList>> {
        Some(Box::new(self.clone()))
    }
}

impl Write for MemoryTarget {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.written.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl PendingList for MemoryTarget {
    fn publish(self: Box<Self>, _: ListedFile) {
        *self.published.lock().expect("no thread has panicked") = Some(self.written);
    }
}
