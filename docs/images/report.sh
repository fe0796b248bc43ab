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

# Each directory gets two weeks of backups. The newest backup of the site lacks its database.
mkdir backups site wiki
seq 90000 > site/code
seq 20000 > wiki/pages
gzip -dc "$root/corpus/good/shop.db.gz" > site/shop.db
for days_ago in {13..0}; do
    [ "$days_ago" != 0 ] || rm site/shop.db
    day=$(date -u -d "$days_ago days ago" +%F)
    for name in site wiki; do
        echo "$day" >> "$name/log"
        tar -czf "backups/$name-$day.tar.gz" --mtime "$day UTC" "$name"
    done
done

# The relative path keeps the temporary directory out of the picture. Exit code 1 is the expected "not ready".
"$program" audit backups --report html=report.html > /dev/null || [ $? = 1 ]

options=(--headless --disable-gpu --hide-scrollbars --user-data-dir="$work/profile" --no-first-run)
options+=(--disable-background-networking --disable-component-update --host-resolver-rules='MAP * ~NOTFOUND')
# Without these options, the last line of text can be drawn incompletely.
options+=(--disable-partial-raster --virtual-time-budget=2000)
# Chromium's sandbox does not support root.
[ "$(id -u)" != 0 ] || options+=(--no-sandbox)
chromium "${options[@]}" --window-size=1000,642 --screenshot="$root/docs/images/report.png" "file://$work/report.html"
