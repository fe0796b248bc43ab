#!/usr/bin/env bash
# Audits a directory of sample backups, and saves a screenshot of the HTML report as report.png. Needs chromium.
#
# Usage: docs/images/report.sh PROGRAM
set -euo pipefail

program=$(realpath "${1:?usage: docs/images/report.sh PROGRAM}")
root=$(realpath "$(dirname "$0")/../..")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

# The sample cluster gets a month of nightly backups. One night is missed, and one backup of UCP is truncated.
mkdir backups ucp
tar -C ucp -xf "$root"/corpus/cluster/ucp-*.tgz
for days_ago in {30..0}; do
    [ "$days_ago" != 9 ] || continue
    start=$(($(date +%s) - days_ago * 86400 - 3 * 3600))
    name() { echo "backups/$1-$(date -u -d "@$((start + $2))" +%FT%H%M%SZ).tgz"; }
    cp "$root"/corpus/cluster/swarm-*.tgz "$(name swarm 0)"
    mv ucp/ucp-backup/* "ucp/ucp-backup/$((start + 300))000"
    tar -C ucp -czf "$(name ucp 300)" .
    [ "$days_ago" != 3 ] || truncate --size 2000 "$(name ucp 300)"
    cp "$root"/corpus/cluster/dtr-*.tgz "$(name dtr 600)"
    cp "$root"/corpus/cluster/images-*.tgz "$(name images 900)"
done

# The relative path keeps the temporary directory out of the picture.
"$program" audit backups --severity rule/not-encrypted=info --report html=report.html > /dev/null

options=(--headless --disable-gpu --hide-scrollbars --user-data-dir="$work/profile" --no-first-run)
options+=(--disable-background-networking --disable-component-update --host-resolver-rules='MAP * ~NOTFOUND')
# Without these options, the last line of text can be drawn incompletely.
options+=(--disable-partial-raster --virtual-time-budget=2000)
# Chromium's sandbox does not support root.
[ "$(id -u)" != 0 ] || options+=(--no-sandbox)
chromium "${options[@]}" --window-size=1100,900 --screenshot="$root/docs/images/report.png" "file://$work/report.html"
