//! Names and wrappers do not change the answer.

mod inner_paths;
mod tapes;
mod top_directories;
mod treatment;

/// Defines filters that encrypt with the file `key`. The settings keep the key derivations cheap.
const LOCKS: &str = "umask 077; echo 'a made-up passphrase' > key; export GNUPGHOME=$PWD
    lock() { openssl enc -aes-256-cbc -pass file:$HOME/key 2> /dev/null; }
    seal() { gpg -q --batch --no-autostart --no-symkey-cache --s2k-mode 1 --passphrase-file $HOME/key -c 2> /dev/null; }
";
