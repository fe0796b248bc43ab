//! Writes FILE.members.txt, the sidecar file that states the condition of each member of a salvaged archive.

use std::io::{self, Write};

use veritar_core::escaped;
use veritar_verify::NewArchive;

/// Writes a line for each member: the condition of a file or the type of any other member, a tab, and its path.
pub(super) fn write(out: &mut dyn Write, new: &NewArchive) -> io::Result<()> {
    for recovered in &new.members {
        let Some(member) = recovered.member() else {
            writeln!(out, "gap")?;
            continue;
        };
        let word = if member.kind.is_file() { member.condition.as_str() } else { member.kind.as_str() };
        writeln!(out, "{word}\t{}", escaped(&member.path))?;
    }
    new.missing.iter().try_for_each(|path| writeln!(out, "missing\t{}", escaped(path)))
}
