# Stored data for check.py. A released version runs `write` once. Each other function starts with a copy of that data,
# and must succeed with today's program if it did with that version. None may depend on the date or the machine.
# The files of `audit --results` belong to an absolute path, so histories.py covers them.

veritar() { "$program" "$@"; }
has() { veritar "${@:2}" --help | grep -q -e "$1"; }
exits() { local code=0; veritar "${@:2}" || code=$?; [ $code = "$1" ]; }
damage() { printf 'damage' | dd of="$1" bs=1 seek="$2" conv=notrunc; }
back_up() { veritar backup images --directory registry/*/_data --quiet "$@"; }
series_of() { python3 -c 'import json, sys; print(json.load(sys.stdin)["family"])' < "$1.manifest.json"; }

write() {
    mkdir registry backups redundant held cluster
    tar -C registry -xf "$corpus/kept/registry-2.8.2.tar"
    for name in a b; do back_up --to backups --unencrypted --archive-name $name; done
    veritar list --format jsonl --hash sha256 backups/a.tar > listing.jsonl

    cp "$corpus"/good/{swarm.tgz,ucp-mke-3.4.5.tar} cluster
    veritar verify cluster/ucp* --format json > report.json
    veritar audit cluster --format json > audit.json || [ -s audit.json ]

    if has --redundancy backup images; then
        back_up --to redundant --unencrypted --archive-name a --redundancy 10%
        gzip < backups/a.tar | head -c -300 > cut.tgz
        veritar repair cut.tgz --to salvaged.tar || [ -s salvaged.tar ]
    fi
    if has --end series; then
        cp -a backups ended
        veritar series ended --end "$(series_of ended/a.tar)"
    fi
    if has --hold series; then
        (umask 077 && echo first > one && echo second > two)
        for name in a b; do back_up --to held --passphrase-file one --archive-name $name; done
        back_up --to held --passphrase-file two --archive-name c
        veritar series held --hold a.tar.gpg=audit
        veritar series held --accept "$(series_of held/c.tar.gpg)"
    fi
    rm -r registry
}

read_receipts() {
    veritar verify backups --rules none --format json
    truncate -s +512 backups/a.tar
    exits 1 verify backups/a.tar --rules none > log
}
read_listing() {
    veritar diff listing.jsonl backups/a.tar --format json
    exits 1 diff listing.jsonl cluster/swarm.tgz > log
}
read_rules() {
    veritar rules check rules/*.toml > log
    veritar verify cluster/ucp* --rules rules/ucp-3.2.toml > log
}
read_report() { veritar audit report.json --format json | grep -q "$(sha256sum < cluster/ucp* | cut -c1-64)"; }
read_audit() { veritar audit audit.json --format json | grep -q "$(sha256sum < cluster/swarm.tgz | cut -c1-64)"; }
read_par2_files() {
    cp redundant/a.tar original
    damage redundant/a.tar 600
    veritar repair redundant/a.tar --to repaired.tar > log
    cmp original repaired.tar
}
read_salvage_mark() { exits 3 verify salvaged.tar --rules none > log; }
read_series_decision() {
    sleep 2
    exits 1 status backups --max-age 1s > log
    veritar status ended --max-age 1s > log
}
read_hold_and_acceptance() {
    veritar prune held --keep-last 1 > log
    [ -e held/a.tar.gpg ] && [ ! -e held/b.tar.gpg ]
}

# HeidiSQL begins like mysqldump, but writes no line that says that the dump is complete.
read_export_without_end_marker() {
    printf '%s\r\n' '-- --------------------------------------------------------' '-- HeidiSQL Version: 12.8.0.6908' '' \
        '/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;' \
        '/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;' \
        'CREATE TABLE IF NOT EXISTS `goods` (`id` int);' 'INSERT INTO `goods` (`id`) VALUES (1);' \
        '/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;' \
        '/*!40111 SET SQL_NOTES=IFNULL(@OLD_SQL_NOTES, 1) */;' > shop.sql
    tar -czf shop.tgz shop.sql
    veritar verify shop.tgz --rules none > log
}
