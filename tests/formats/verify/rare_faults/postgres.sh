says 3 'an entry is larger' verify "$corpus/kept/shop.pgdump" --limit probe-bytes=20
says 3 'more than 0 tables' verify "$corpus/kept/shop.pgdump" --limit references=0

segment=000000010000000000000002
bytes d110 "$(printf %076d 0)" > $segment
probed 3 'different byte order' postgres-wal $segment

dump=$corpus/kept/shop.pgdump
while IFS=: read -r offset new message; do
    changed "$dump" "$offset" "$new"
    probed 1 "$message" postgres-custom-dump bad.pgdump
done <<'TABLE'
0:X:does not begin with PGDMP
6:\77:version 1.63 is not supported
8:\7:invalid header
17:\77:invalid timestamp
1872:\0:cannot be decompressed
TABLE

# The rows are a zlib stream of 30 bytes at offset 1872, and the large objects begin at 1907.
head -c 1907 "$dump" > bad.pgdump
says 1 'is missing' verify bad.pgdump
(head -c 1868 "$dump"; bytes 14000000 7801 010900f6ff 3109ff0a5c2e0a0a0a 0bff01ec; tail -c +1903 "$dump") > bad.pgdump
says 1 'not valid UTF-8' verify bad.pgdump

gzip -dc "$corpus/good/shop.sql.gz" > shop.sql
sed 's/bread/br\xffad/' shop.sql > bad.sql
says 1 'contains invalid bytes' verify bad.sql
sed 's/public/sales/' shop.sql > bad.sql
says 0 'does not create that schema' verify --verbose bad.sql
sed "/^COPY/i INSERT INTO public.goods VALUES (3, 'two\nlines');" shop.sql | sed 's/$/\r/' > bad.sql
says 0 'including those inside values' verify bad.sql

# Without base.tar, a tablespace is only a part of a backup.
mkdir -p lonely PG_15_202209061/5; echo 15 > PG_15_202209061/5/PG_VERSION; tar -cf lonely/16390.tar PG_15*
says 1 'no base.tar next to it' verify lonely/16390.tar
