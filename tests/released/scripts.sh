# Scripts as people have them. Each function runs in a new home folder: once with the released version as `veritar`, and once with today's program.
# The exit codes must be equal, and JSON must have the same fields. `released` is the released version both times: it writes what today's reads.

_cluster() {
    mkdir backups
    cp "$corpus"/good/{swarm.tgz,ucp-mke-3.4.5.tar,msr-2.9.18-metadata.tar.gz,images-by-id.tar.gz} backups
}

# _back_up PROGRAM OPTIONS…
_back_up() {
    mkdir -p registry backups
    tar -C registry -xf "$corpus/kept/registry-2.8.2.tar"
    "$1" backup images --directory registry/*/_data --to backups --quiet "${@:2}"
}

# Documents

differences() { veritar diff --format json "$corpus/good/swarm.tgz" "$corpus/good/swarm-autolock.tgz"; }
receipt() { _back_up veritar --unencrypted && cat backups/*.manifest.json; }
status() { _back_up released --unencrypted && veritar status backups --format json; }
audit() { _cluster && veritar audit backups --format json; }

# What the released version wrote

released_receipt() { _back_up released --unencrypted && veritar verify backups --format json; }
released_receipt_compared() {
    _back_up released --unencrypted && tar -cf other.tar registry && veritar diff --format json backups/*.manifest.json other.tar
}
released_series() {
    _back_up released --unencrypted --name a && _back_up veritar --unencrypted --name b --keep-last 1
    [ ! -e backups/a.tar ]
}
released_encrypted_series_without_new_warnings() {
    echo secret > passphrase && chmod 600 passphrase
    for name in a b c; do _back_up released --passphrase-file passphrase --name $name || return; done
    printed=$(_back_up veritar --passphrase-file passphrase --name d --keep-last 2) && [ -z "$printed" ] && [ ! -e backups/b.tar.gpg ]
}
released_listing() {
    released list --format jsonl --hash sha256 "$corpus/good/swarm.tgz" > old.jsonl
    veritar diff old.jsonl "$corpus/good/swarm.tgz" --format json
}
released_reports() {
    _cluster
    released verify backups/ucp* --format json > ucp.json
    released audit backups --format json > site.json
    veritar audit site.json ucp.json --format json
}
released_results() {
    _cluster
    released audit backups --results results --quiet
    rm backups/swarm.tgz
    veritar audit backups --results results --format json
}

# Only the digest in the released version's result reveals this change.
released_digest_reveals_decay() {
    released find --help | grep -q -e --results || return 0
    mkdir backups && seq 9999 > rows && tar -cf backups/a.tar rows && touch -d '1 hour ago' rows backups/a.tar
    released audit backups --results results --quiet || return
    printf X | dd of=backups/a.tar bs=1 seek=5000 conv=notrunc status=none && touch -r rows backups/a.tar
    veritar audit backups --results results > log
    grep -q source/digest-mismatch log
}

# A file of the catalog is written again if its archive had to be read.
released_catalog() {
    released find --help | grep -q -e --results || return 0
    _cluster
    released find key.pem backups --results results > before || return
    ls -i results/.catalog/* > files || return
    veritar find key.pem backups --results results | cmp -s before - && ls -i results/.catalog/* | cmp -s files -
}

released_hold_and_acceptance() {
    released series --help | grep -q -e --hold || return 0
    (umask 077 && echo first > one && echo second > two)
    for name in a b; do _back_up released --passphrase-file one --name $name || return; done
    _back_up released --passphrase-file two --name c > log
    series=$(python3 -c 'import json; print(json.load(open("backups/c.tar.gpg.manifest.json"))["family"])')
    released series backups --hold a.tar.gpg=audit > log && released series backups --accept "$series" > log || return
    _back_up veritar --passphrase-file two --name d --keep-last 1 > log
    [ -e backups/a.tar.gpg ] && [ ! -e backups/b.tar.gpg ]
}
# A machine that was not upgraded yet may read the same directory.
receipts_read_by_the_released_version() {
    released backup files --help > log || return 0
    (umask 077 && echo secret > passphrase)
    for name in a b; do _back_up veritar --passphrase-file passphrase --name $name || return; done
    released verify backups --passphrase-file passphrase --rules none > log && released status backups > log || return
    _back_up released --passphrase-file passphrase --name c --keep-last 2 > log
    [ ! -e backups/a.tar.gpg ] && [ -e backups/b.tar.gpg ]
}
extraction_report() {
    released extract --help > log || return 0
    veritar extract "$corpus/good/swarm.tgz" --to files --format json
}
repair_report() {
    # The report was released together with `extract`.
    released extract --help > log || return 0
    head -c -20 "$corpus/good/swarm.tgz" > cut.tgz
    veritar repair cut.tgz --to repaired.tar --format json
}

# Rules

_disk_rules() { printf '%s\n' 'schema = 1' 'id = "disk"' 'title = "disks"' 'product = "disk"' "$@" > disk.toml; }

old_archive_among_others_with_rules() {
    _disk_rules '[archive]' 'entries = { min = 1, why = "it is the disk" }' 'max-age = { limit = "26h", why = "the job runs every night" }'
    mkdir backups
    tar -cf backups/vm-101.tar --mtime '3 days ago' disk.toml
    tar -cf backups/vm-102.tar disk.toml
    veritar verify backups --rules disk.toml
}
packaged_timer_with_configured_rules() {
    _disk_rules '[[entry]]' 'id = "disk"' 'path = "*.img"' 'why = "it is the backup"'
    mkdir backups
    tar -cf backups/vm-101.tar disk.toml
    echo "rules = ['$PWD/disk.toml']" > veritar.toml
    command=$(sed -n 's|^ExecStart=/usr/bin/veritar ||p' "$packaging/systemd/veritar-verify@.service")
    VERITAR_CONFIG=veritar.toml veritar ${command/\%f/backups}
}

# Records beside archives

outdated_list_of_checksums() {
    cp "$corpus/good/swarm.tgz" b.tgz
    sha256sum b.tgz > 21.sha256
    sed 's/^......../00000000/' 21.sha256 > 20.sha256
    veritar verify .
}
other_checksums_with_fail_on_warning() {
    cp "$corpus/good/swarm.tgz" b.tgz
    md5sum b.tgz > b.tgz.md5
    sha1sum b.tgz > b.tgz.sha1
    sha512sum b.tgz > SHA512SUMS
    veritar verify --fail-on warning --rules none b.tgz
}

# Backups

passphrase_that_ends_with_a_blank() {
    (umask 077 && echo 'correct horse battery staple ' > passphrase)
    _back_up veritar --passphrase-file passphrase
}
series_from_an_unset_variable() { _back_up veritar --unencrypted --series "$SERIES"; }

# Restores

steps_of_an_audit_that_is_not_ready() {
    _cluster
    veritar audit backups --max-age 1h --format json > audit.json
    python3 -c 'import json, sys; sys.exit(any(cluster["steps"] for cluster in json.load(open("audit.json"))["sets"]))'
}

# Object stores

# Succeeds if the program can use the credentials: the store is asked, and has no such object.
_asks_store() {
    touch port
    python3 -u -m http.server --bind 127.0.0.1 0 > port 2> requests &
    timeout 20 sh -c 'until grep -q port port; do sleep 0.1; done'
    export AWS_ENDPOINT_URL="http://127.0.0.1:$(sed 's/.* port \([0-9]*\).*/\1/' port)" AWS_REGION=eu-central-1
    veritar verify s3://backups/a.tar
    kill $!
    grep -q /backups/a.tar requests
}
aws_profile_with_keys_and_role() {
    mkdir .aws
    printf '%s\n' '[default]' 'aws_access_key_id = a' 'aws_secret_access_key = b' 'role_arn = arn:aws:iam::1:role/backup' > .aws/credentials
    _asks_store
}
aws_credentials_with_a_stray_line() {
    mkdir .aws
    printf '%s\n' '[default]' 'see the wiki' 'aws_access_key_id = a' 'aws_secret_access_key = b' > .aws/credentials
    _asks_store
}
