//! Generates archives with many members, which give work to the built-in rules and the content checks.

use std::io::{Error, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use tar::{Builder, Header};

use crate::archive::Seed;

/// A kind of directory tree. No built-in rule set applies to any of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tree {
    /// Small JSON documents. Some patterns of the built-in rule sets match their names.
    Json,
    /// Small text files.
    Notes,
    /// Headers, documents and compressed manual pages, in the proportions of `/usr/share` and `/usr/include` on Debian.
    System,
}

impl Tree {
    /// Writes an archive with `count` files.
    pub(crate) fn write<W: Write>(self, to: W, count: u64) -> Result<W, Error> {
        let mut seed = Seed(17);
        let mut builder = Builder::new(to);
        for index in 0..count {
            let (path, content) = self.file(index, &mut seed)?;
            let mut header = Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o644);
            header.set_mtime(1_600_000_000 + index);
            builder.append_data(&mut header, path, content.as_slice())?;
        }
        builder.into_inner()
    }

    /// Returns the path and the content of a file.
    fn file(self, index: u64, seed: &mut Seed) -> Result<(String, Vec<u8>), Error> {
        // Consecutive files are in different directories, which is the harder case for matching patterns.
        let directory = format!("vol-{}/dir{}", index % 20, index % 997);
        let small_bytes = 400 + seed.below(1001) as usize;
        match self {
            Self::Json => Ok((format!("{directory}/file{index}.json"), json_array(&seed.lines(small_bytes)))),
            Self::Notes => Ok((format!("{directory}/note{index}.txt"), seed.lines(small_bytes))),
            Self::System => system_file(index, seed),
        }
    }
}

/// Combines lines that are JSON objects into one document.
fn json_array(lines: &[u8]) -> Vec<u8> {
    let objects: Vec<&[u8]> = lines.trim_ascii_end().split(|byte| *byte == b'\n').collect();
    [b"[", objects.join(&b',').as_slice(), b"]\n"].concat()
}

/// Two files of five are compressed. Most files have a few kilobytes, and a few are much larger.
fn system_file(index: u64, seed: &mut Seed) -> Result<(String, Vec<u8>), Error> {
    let package = index / 15;
    let kilobytes = [1, 1, 2, 3, 5, 8, 16, 50][seed.below(8) as usize];
    let bytes = kilobytes * 1000 + seed.below(1000) as usize;
    let text = seed.lines(bytes);
    Ok(match index % 15 {
        0..6 => {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
            encoder.write_all(&text)?;
            (format!("usr/share/man/package{package}/page{index}.3.gz"), encoder.finish()?)
        }
        6..10 => (format!("usr/share/doc/package{package}/page{index}.html"), text),
        _ => (format!("usr/include/package{package}/header{index}.h"), text),
    })
}
