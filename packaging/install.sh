#!/bin/sh
# Installs veritar from a release, if the download has the right checksum.
set -eu

usage='Usage: install.sh URL [--to DIRECTORY] [--sha256 DIGEST]

  URL              the location of the files of a release
  --to DIRECTORY   where to put the program [default: ~/.local/bin]
  --sha256 DIGEST  the expected digest of the archive [default: that in URL/SHA256SUMS]'

fail() {
    printf 'error: %s\n' "$1" >&2
    exit "${2:-1}"
}

read_arguments() {
    location='' directory=${HOME:-}/.local/bin expected=''
    while [ $# -gt 0 ]; do
        case $1 in
        --to | --sha256)
            [ -n "${2:-}" ] || fail "$1 needs a value" 2
            if [ "$1" = --to ]; then directory=$2; else expected=${2#sha256:}; fi
            shift
            ;;
        -h | --help) echo "$usage" && exit ;;
        -*) fail "unknown option $1; see --help" 2 ;;
        *)
            [ -z "$location" ] || fail "give only one URL; see --help" 2
            location=${1%/}
            ;;
        esac
        shift
    done
    [ -n "$location" ] || fail "give the URL of a release; see --help" 2
}

# Whoever can change a download over HTTP can also change the list of checksums.
check_transport() {
    case $location in
    https://* | file://*) return ;;
    http://*) ;;
    *) fail "give a URL; that of a directory is file:// and its absolute path" 2 ;;
    esac
    [ -n "$expected" ] || echo "$location" | grep -Eq '^http://(127\.0\.0\.1|localhost)(:[0-9]+)?(/|$)' ||
        fail "use a URL that begins with https:// or file://, or add --sha256" 2
}

choose_archive() {
    case $(uname -sm) in
    'Linux x86_64') target=x86_64-unknown-linux-gnu ;;
    'Linux aarch64') target=aarch64-unknown-linux-gnu ;;
    'Darwin arm64') target=aarch64-apple-darwin ;;
    *) fail "releases have no program for $(uname -sm); build veritar with Cargo" ;;
    esac
    archive=veritar-$target.tar.gz
}

# The URL is never printed, because it may contain a token.
download() {
    curl --fail --silent --show-error --location --proto-redir '=https' --retry 2 --connect-timeout 30 --speed-time 60 \
        --output "$work/$1" "$location/$1" || fail "failed to download $1; check the URL"
}

check_digest() {
    if [ -z "$expected" ]; then
        download SHA256SUMS
        expected=$(tr -d '\r*' <"$work/SHA256SUMS" | awk -v name="$archive" '$2 == name { print $1 }')
        [ -n "$expected" ] || fail "SHA256SUMS does not list $archive; check the URL"
    fi
    actual=$(if command -v sha256sum >/dev/null; then sha256sum; else shasum -a 256; fi <"$work/$archive")
    [ "${actual%% *}" = "$(echo "$expected" | tr A-F a-f)" ] ||
        fail "$archive has the SHA-256 ${actual%% *} instead of $expected; nothing was installed"
}

main() {
    read_arguments "$@"
    check_transport
    choose_archive
    command -v curl >/dev/null || fail "curl is missing; install it"
    [ ! -d "$directory/veritar" ] || fail "$directory/veritar is a directory; choose another --to"

    # In the same directory, the last step is a rename. A failure therefore leaves an installed program as it was.
    work=$(mkdir -p "$directory" && mktemp -d "$directory/.veritar.XXXXXX") ||
        fail "failed to write to $directory; choose another --to"
    trap 'rm -rf "$work"' EXIT
    trap 'exit 1' HUP INT TERM
    download "$archive"
    check_digest
    tar -xzOf - veritar/veritar <"$work/$archive" >"$work/veritar"
    chmod 755 "$work/veritar"
    version=$("$work/veritar" --version) || fail "the program does not run here; on Linux, it needs glibc"
    [ "${version%% *}" = veritar ] || fail "$archive does not contain veritar; nothing was installed"
    mv -f "$work/veritar" "$directory/veritar"

    echo "installed $version in $directory"
    case :$PATH: in *:"${directory%/}":*) ;; *) echo "To run it by its name, add that directory to PATH." ;; esac
}

# If this script was itself truncated by a download, it does nothing.
main "$@"
