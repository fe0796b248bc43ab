# Usage: member TYPE CONTENT [OFFSET FORMAT]...
member() {
    printf -- "$2" > a
    tar -b1 -c a | head -c -1024 > member
    put member 148 "        $1"
    shift 2
    while (($#)); do put member "$1" "$2"; shift 2; done
    put member 148 "$(printf %06o $(($(od -An -v -tu1 -N512 -w512 member | tr -s ' ' +))))\\0"
    cat member
}
member 0 data > file
archive() { cat - file <(head -c 1024 /dev/zero) > bad.tar; }

(member L 'one\0'; member L 'two\0') | archive
says 1 'two GNU long names' verify bad.tar

member L one 515 more | archive
says 1 'continues after its stated size' verify bad.tar

member x '14 mtime=soon\n' | archive
says 1 mtime verify bad.tar; refuses tar -tf bad.tar

member x '10_path=b\n' | archive
says 1 tar/pax-malformed verify bad.tar; refuses tar -tf bad.tar

member x '29 size=18446744073709551615\n' | archive
says 1 tar/number verify bad.tar; refuses tar -tf bad.tar

member 3 '' 0 tty 329 '\x80\0\0\1\0\0\0\0' | archive
says 1 tar/number verify bad.tar; refuses tar -tvf bad.tar

member 2 '' 0 link | archive
says 1 'has no target' extract bad.tar --to links --salvage; refuses tar -xf bad.tar

# Usage: cpio_member NAME MODE CONTENT
cpio_member() {
    printf '070707%06o%06o%06o%012o%06o%017o%06o%011o%s\0%s' 1 1 "$2" 0 1 0 $((${#1} + 1)) ${#3} "$1" "$3"
}
cpio_archive() { (cpio_member a 0100644 data; cat; cpio_member 'TRAILER!!!' 0 '') > bad.cpio; }

cpio_member b 0644 data | cpio_archive
says 1 'no name or no file type' verify bad.cpio

cpio_member b 0120777 a-target-with-a-long-name | cpio_archive
says 3 path-bytes verify bad.cpio --limit path-bytes=20

true | cpio_archive; truncate -s 512 bad.cpio
cat bad.cpio <(gzip < bad.cpio) | gzip > parts.cpio.gz
says 3 'further gzip part was not read' verify parts.cpio.gz --limit layers=1

cpio_member b 0100644 data | cpio_archive; mv bad.cpio good.cpio
changed good.cpio 100 120777; put bad.cpio 147 7
says 1 'name or link target is impossible' verify bad.cpio
changed good.cpio 82 x
says 1 'no header follows a' list --salvage bad.cpio
head -c 162 good.cpio > bad.cpio
says 1 'truncated inside b: it has 2 of 4 bytes' verify bad.cpio

(member L 'one\0'; member x '10 path=b\n') | archive
says 1 'a pax header and a GNU long name' verify bad.tar

member L 'one\0' 100 x | archive
says 1 tar/number verify bad.tar

sparse='22 GNU.sparse.major=1\n22 GNU.sparse.minor=0\n25 GNU.sparse.realsize=0\n'
(member x "$sparse"; member 5 '' 0 d/) | archive
says 1 'the member is not a file' verify bad.tar

# The map follows the pax header, its records and the header of the file.
truncate -s 1M holes; echo end >> holes; tar --format=posix -Scf holes.tar holes
changed holes.tar 2000 x
says 0 tar/padding verify --verbose bad.tar

for part in 1 2; do gzip -n < holes.tar | head -c 20 > part$part; done
says 1 'both part1 and part2 begin as gzip' list part1 --volumes part2

member 1 '' 0 link | archive
says 1 'hard link without a target' verify bad.tar; refuses tar -xf bad.tar

# The first volume ends between the headers of the second file.
mkdir t; truncate -s 6656 t/a; truncate -s 9000 t/{b,c,d}
tar -cM -L 10 --format=posix -F 'echo v$TAR_VOLUME >&$TAR_FD' -f v1 -C t a b c d
if ! tar -tM $(printf -- '-f %s ' v?) > log 2>&1 < /dev/null; then says 0 volume/stale-header list v?; fi
