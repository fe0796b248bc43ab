seq 99 > a; tar -cf a.tar a

# Usage: with_crc HEX
with_crc() { bytes "$@"; bytes "$@" | gzip | tail -c 8 | head -c 4; }

# The stream header and the block header have 12 bytes each.
xz -T1 -0 < a.tar > a.xz
while IFS=: read -r header exit message; do
    (head -c 12 a.xz; with_crc "$header"; tail -c +25 a.xz) > bad.tar.xz
    says "$exit" "$message" verify bad.tar.xz; refuses xz -t bad.tar.xz
done <<'TABLE'
02 00 a100 01 0c 0000:1:shortest form
02 04 21 01 0c 000000:3:flags
02 40 00 21 01 0c 0000:1:compressed size is 0
02 00 21 01 0c 000001:3:fields
02 40 ffffffffffff:1:fields exceed the header
04 01 808080808080808040 00 21 01 0c 00:1:reserved filter
TABLE
(head -c -24 a.xz; with_crc 00 01 8101 8050 0000; tail -c 12 a.xz) > bad.tar.xz
says 1 'sizes in the xz index' verify bad.tar.xz; refuses xz -t bad.tar.xz

zstd < a.tar > a.zst
changed a.zst 4 '\x0c'
says 3 reserved verify bad.zst; refuses zstd -t bad.zst
changed a.zst 5 '\xc0'
says 3 'not supported by the decoder' verify bad.zst --limit decoder-memory=100G; refuses zstd -t bad.zst

# The header with the size has 15 bytes.
lz4 -q --content-size a.tar a.lz4; lz4 -q --content-size a other.lz4
(head -c 15 other.lz4; tail -c +16 a.lz4) > bad.lz4
says 1 "$(stat -c %s a)" verify bad.lz4; refuses lz4 -t bad.lz4

changed "$corpus/kept/dtr-2.9.4-metadata.tar.lz" 5 '\0'
says 1 dictionary verify bad.lz

age-keygen -o key 2> log; age -e -i key a.tar > a.age
refused_age() {
    cat > bad.age
    says 1 "$1" verify bad.age --secret-key key; refuses age -d -i key bad.age
}
sed '2s/X25519/& /' a.age | refused_age 'empty argument'
sed '3s/^./!/' a.age | refused_age 'line of base64'
(age -e -a -i key a.tar; echo more) | refused_age 'more data follows'
printf 'age-encryption.org/v1\n-> scrypt %s 24\n%s\n--- %s\n%040d' "$(printf A%.0s {1..22})" "$(printf A%.0s {1..43})"{,} 0 > hard.age
passphrase=(--passphrase-command 'echo secret')
(ulimit -v 4000000; says 3 'the system refuses' verify hard.age "${passphrase[@]}" --limit argon2-bytes=100G)

printf Salted__12345678 > a.tar.enc
says 1 'before any encrypted data' verify a.tar.enc "${passphrase[@]}"

# OpenPGP packets, after RFC 9580. OCB needs larger blocks than CAST5 has.
zeros() { head -c "$1" /dev/zero; }
(bytes c3 3f 06 1d 07 02 0b 03 08; zeros 56; bytes d2 60 02 03 02 06; zeros 92) > bad.gpg
says 3 'CAST5 in OCB' verify bad.gpg "${passphrase[@]}"
(bytes c3 40 06 1e 07 02 0c 03 08; zeros 57; bytes d2 60 02 07 02 06; zeros 92) > bad.gpg
says 1 'malformed SKESK' verify bad.gpg "${passphrase[@]}"

# A signature is announced, but has been cut off.
(bytes c4 0d 03 00 08 01 0102030405060708 01 cb ff 00002806 62 00 00000000; cat a.tar) > bad.gpg
says 1 'missing after the content' verify bad.gpg

(bytes c3 04 04 09 00 08 d2 60 02 09 02 06; zeros 5) > bad.gpg
says 1 'truncated' verify bad.gpg "${passphrase[@]}"
bytes c4 0d 03 00 08 01 0102030405060708 01 > bad.gpg
says 1 'truncated before any content' verify bad.gpg

age -e -a -i key a.tar | sed '2{N;s/\n//}' | refused_age 'empty or too long'
sed '4s/^--- ..../--- /' a.age | refused_age 'nor a valid end of the header'

(head -c -24 a.xz; with_crc 00 02 01010101 0000; tail -c 12 a.xz) > bad.tar.xz
says 1 'index lists 2 blocks' verify bad.tar.xz; refuses xz -t bad.tar.xz

changed a.zst 6 '\x0f'
says 1 'invalid block header' verify bad.zst; refuses zstd -t bad.zst

# Usage: lz4_header HEX
# The checksum of a header is the second byte of the hash that ends a frame with that content.
lz4_header() { bytes 04224d18 "$@"; bytes "$@" | lz4 | tail -c 3 | head -c 1; }
(lz4_header 66 40; tail -c +16 a.lz4) > bad.lz4
says 3 'reserved bits' verify bad.lz4; refuses lz4 -t bad.lz4
(lz4_header 65 40 01020304; tail -c +16 a.lz4) > bad.lz4
says 3 'needs a dictionary' verify bad.lz4

sha256sum a a.tar > sums.tar
says 1 'list of checksums' verify sums.tar
