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

# Page 2 is the root of `t`, and the pages 3 to 6 are its leaves, with one row each. Page 7 is the root of `u`.
rows='(zeroblob(400)), (zeroblob(400))'
sqlite3 tree.db "pragma page_size = 512; create table t (a); insert into t values $rows, $rows;
    create table u (a); insert into u values $rows"
while IFS=: read -r offset new message; do
    changed tree.db "$offset" "$new"
    says 1 "$message" verify bad.db; refuses is_intact bad.db
done <<TABLE
20:\100:64 bytes of each page are reserved
$(offset_of tree.db tablett):chair:does not describe a table
1023:\0:pages are out of order
1644:\1:rows do not follow
523:\7:its depth differs
1026:\20:list of free blocks
1029:\0\1:more cells than fit
1032:\0\20:outside the area for cells
TABLE

sqlite3 index.db 'pragma page_size = 512; create table t (a); create index i on t (a)'; tail -c 512 index.db > old-index
sqlite3 index.db 'insert into t values (1)'; head -c 1024 index.db | cat - old-index > bad.db
says 1 'has 0 entries, but its table has 1 rows' verify bad.db; refuses is_intact bad.db

# The list of free pages begins at page 2, and claims more entries than a page can hold.
sqlite3 free.db 'pragma page_size = 512; create table t (a); create table u (a); insert into u values (1); drop table t'
changed free.db 516 '\177'
says 1 'not a list of pages' verify bad.db; refuses is_intact bad.db
