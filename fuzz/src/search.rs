//! The search for text in members, documents and inner archives.

use std::sync::Arc;

use bytes::Bytes;
use veritar_core::KnownSecrets;
use veritar_io::Source;
use veritar_verify::{Archive, DeepSearch, MemberBounds, NamePattern, Query, ReadOptions, walk};

use crate::limits;
use crate::pieces::{pieces, whole};
use crate::seeds::{self, Seeds};

/// The last byte of the input selects one of these paths, which decide how the member is searched.
const PATHS: [&str; 3] = ["word/document.xml", "notes.txt", "offer.docx"];

/// Searches a member in pieces of any size, which must find the same members.
pub(crate) fn search(data: &[u8]) {
    let Some((selector, content)) = data.split_last() else { return };
    let mut header = tar::Header::new_gnu();
    header.set_size(content.len() as u64);
    let mut builder = tar::Builder::new(Vec::new());
    builder.append_data(&mut header, PATHS[usize::from(*selector) % PATHS.len()], content).expect("a valid path");
    let archive = Bytes::from(builder.into_inner().expect("a vector can be written"));

    let expected = found_paths(whole(&archive));
    for (name, source) in pieces(&archive) {
        assert_eq!(found_paths(source), expected, "{name}");
    }
}

pub(crate) fn seeds() -> Seeds {
    let texts = [
        "<?xml version='1.0'?><w:p><w:r><w:t>in</w:t></w:r><!-- a --><w:r><w:t a=\">\">v&#111;ice</w:t></w:r></w:p>",
        "<text:p>in\u{AD}<![CDATA[voi]]>&#x63;e<text:s/>&amp;<text:line-break/></text:p>",
        "\u{FEFF}first line\r\nan invoice\n",
    ];
    let utf16 = texts[2].encode_utf16().flat_map(u16::to_le_bytes).collect();
    let texts: Seeds = texts.map(Vec::from).into_iter().chain([utf16]).collect();
    [seeds::with_endings(&texts, &[[0], [1]]), seeds::with_endings(&crate::zip::seeds(), &[[1], [2]])].concat()
}

fn found_paths(source: Box<dyn Source>) -> Vec<Vec<u8>> {
    let query = Query {
        name: NamePattern::new(b"*", false).expect("a valid pattern"),
        content: Some(Query::expression("invoice", false).expect("a valid expression")),
        digest: None,
        is_nested: true,
        bounds: MemberBounds::default(),
    };
    let options = ReadOptions { limits: limits(), threads: 1, ..ReadOptions::default() };
    let sink = DeepSearch::new(Arc::new(query), None, &options, KnownSecrets::default());
    let walked = walk(Archive::from_source("input", source), sink, &options, &mut KnownSecrets::default());
    let sink = walked.expect("memory can be read").settle().intact().expect("the outer archive is intact");
    sink.finish().hits.into_iter().map(|hit| hit.member.path.to_vec()).collect()
}
