seq 99 | tee a b c > d; tar -cf a.tar a b c d

tar -Pcf outside.tar --transform 's,^,../,' a b c d
says 0 '3 further warnings' verify outside.tar --limit findings-per-code=1
says 1 '3 further members' extract outside.tar --to outside --limit findings-per-code=1

printf "schema = 1\nid = 'site'\narchive.unique = false\n[[entry]]\npath = 'a'\n" > site.toml
says 0 'warning[limit/reached]' verify a.tar --rules site.toml --limit unique-paths=2

sha256sum a > SHA256SUMS; tar -cf listed.tar SHA256SUMS a
says 0 'too many files are listed' verify listed.tar --limit checksum-bytes=1000
printf "schema = 1\nid = 'site'\n[[entry]]\nid = 'list'\npath = 'SHA256SUMS'\nprobe = 'checksums'\n[[checksums]]\nlist = 'list'\n" > site.toml
says 3 'too many files' verify listed.tar --rules site.toml --limit checksum-bytes=1

head -c 700 a.tar > cut.tar; veritar list --anomalies --format jsonl cut.tar > anomalies.json 2> log || true
veritar list --format jsonl --hash sha256 a.tar | cat - anomalies.json > mixed.json
says 2 'it is a finding' diff mixed.json a.tar

mkdir huge; cp a.tar huge; truncate -s 65M huge/SHA256SUMS
says 3 'larger than 67108864 bytes' verify huge/a.tar

# One remaining block is enough to rebuild any number of equal ones.
head -c 1M /dev/zero > zeros; tar -cf zeros.tar zeros; par2 create -qq -s4096 -c2 zeros.tar > log; truncate -s 16K zeros.tar
says 3 par2-growth-bytes repair zeros.tar --to repaired.tar --limit par2-growth-bytes=1000

mkdir backups
veritar backup command --name a --to backups --unencrypted -- cat a.tar > log 2>&1
sed -i 's/"created":/"unknown":/' backups/*.json
says 3 'no valid receipt' prune backups --keep-last 1

truncate -s 1M holes; echo end >> holes; sha256sum holes a > SHA256SUMS; tar -Scf sparse.tar holes a SHA256SUMS
says 0 'sparse files are only hashed' verify sparse.tar --hash none

printf "[[entry]]\npath = '.'\n" > site.toml
says 2 'the pattern is empty' verify a.tar --rules site.toml
says 2 'it is empty' audit backups --group a=/
