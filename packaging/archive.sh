#!/bin/sh
# Packs a program for a release. Usage: archive.sh PROGRAM TARGET LICENCES DIRECTORY
# LICENCES is a file with the output of licences.py.
set -eu
program=$1 target=$2 licences=$3 directory=$4
root=$(dirname "$0")/..
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

mkdir -p "$directory" "$work/veritar"
cp "$program" "$work/veritar/veritar"
cp "$root/README.md" "$root/CHANGELOG.md" "$root"/LICENSE-* "$work/veritar"
cp "$licences" "$work/veritar/LICENSE-THIRD-PARTY"
if [ "$(uname)" = Darwin ]; then set -- --uid 0 --gid 0; else set -- --owner 0 --group 0; fi
# The variable keeps the tar of macOS from adding files with metadata.
COPYFILE_DISABLE=1 tar -czf "$directory/veritar-$target.tar.gz" --numeric-owner "$@" -C "$work" veritar
cp "$root/packaging/install.sh" "$directory"
cp "$root/packaging/gitlab/veritar.yml" "$directory"
