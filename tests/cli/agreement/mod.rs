//! Every command says what veritar knows about an archive.

mod clusters;
mod corpus;
mod decay;
mod documents;
mod recorded_digests;
mod warnings;

use support::shell::Shell;

/// Creates the directory `site` with four files, and the script `spoil`, which damages a file but keeps its time.
fn site() -> Shell {
    Shell::new(
        r#"mkdir site; for n in 1 2 3 4; do seq $n 5000 > site/file$n; done; touch -d '1 hour ago' site/*
           echo 'touch -r "$1" time; printf XXXX | dd of="$1" bs=1 seek=6000 conv=notrunc status=none; touch -r time "$1"' > spoil
           chmod +x spoil"#,
    )
}
