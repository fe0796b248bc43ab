# Usage: probed EXIT TEXT PROBE FILE [SETTINGS]
probed() {
    printf "schema = 1\nid = 'site'\n[[entry]]\npath = '%s'\nprobe = { kind = '%s' %s }\n" "$4" "$3" "${5:-}" > site.toml
    tar -cf probed.tar "$4" site.toml
    says "$1" "$2" verify probed.tar --rules site.toml
}
is_intact() { test "$(sqlite3 "$1" 'pragma integrity_check')" = ok; }

sqlite3 a.db 'pragma page_size = 4096; create table t (a)'
probed 1 'has no rows' sqlite a.db ", rows = 'required'"

sqlite3 a.db 'insert into t values (5), (6)'
changed a.db 67 '\1'
says 1 'without a pointer map' verify bad.db; refuses is_intact bad.db
# The first row is at the end of its page.
changed a.db -4 '\7'
says 1 order verify bad.db; refuses is_intact bad.db

sqlite3 small.db 'pragma page_size = 1024; pragma journal_mode = wal; create table t (a)' '.shell cp small.db-wal a.db-wal' > log
mkdir b
says 4 'different page size' backup command --name a --to b --unencrypted --path a.db -- touch a.db

says 3 'an entry is larger' verify "$corpus/kept/shop.pgdump" --limit probe-bytes=20
says 3 'more than 0 tables' verify "$corpus/kept/shop.pgdump" --limit references=0

segment=000000010000000000000002
bytes d110 "$(printf %076d 0)" > $segment
probed 3 'different byte order' postgres-wal $segment

bytes 0800 1200 > 0000000000000000-0000000000000000.snap
probed 0 'snapshot is empty' raft-snapshot *.snap

manifest=duplicity-full.20260101T000000Z.manifest
printf 'Volume %d:\n    Hash SHA1 %040d\n' 1 0 3 0 > $manifest
probed 1 'volume 2 is not listed' duplicity $manifest
truncate -s 16M $manifest
probed 3 'too many volumes' duplicity $manifest

# Usage: refused_key TEXT LABEL HEX [HEADERS]
refused_key() {
    printf -- "-----BEGIN $2 PRIVATE KEY-----\n${4:-}%s\n-----END $2 PRIVATE KEY-----\n" "$(bytes "$3" | base64 -w64)" > key.pem
    probed 1 "$1" private-key key.pem; refuses openssl pkey -check -in key.pem -passin pass:secret
}
refused_key 'scalar of 33 bytes' EC "3032 020101 0421 $(printf 01%.0s {1..33}) a00a 0608 2a8648ce3d030107"
refused_key 'without a curve' EC "3025 020101 0420 $(printf 01%.0s {1..32})"
refused_key 'not a multiple' ENCRYPTED '3011 300c 060a 2a864886f70d010c0103 0401 00'
refused_key 'the DEK-Info header' EC 010203 "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,$(printf %032d 0)\n\n"
