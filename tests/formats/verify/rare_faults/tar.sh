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
