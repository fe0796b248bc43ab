# Makes the content of the gallery's archives in the current folder. $1 is the corpus.
set -e
mkdir -p plain/sub plain/empty names many special swarm ucp registry
printf 'first line\nsecond line\n' > plain/notes.txt
head -c 70000 /dev/urandom > plain/sub/random.bin
seq 1 9000 > plain/sub/numbers.txt
: > plain/sub/empty.txt
printf '#!/bin/sh\necho hello\n' > plain/run.sh
chmod 755 plain/run.sh
ln -s ../notes.txt plain/sub/link.txt
ln plain/notes.txt plain/hardlink.txt

long=$(printf '%0120d' 7)
mkdir -p "names/$long/$long"
echo long > "names/$long/$long/$long.txt"
ln -s "$long/$long/$long.txt" names/link
echo spaces > "names/with two spaces.txt"
echo accents > names/Übersicht-é.txt
echo japanese > names/復元.txt
seq -f 'many/%g' 1 500 | xargs touch

# A disk image with data in three places, and zeros as in a preallocated log.
truncate -s 40M special/disk.img
for at in 0 3000000 20000000; do
    printf 'data at %s' "$at" | dd of=special/disk.img bs=1 seek="$at" conv=notrunc status=none
done
truncate -s 300M zeros

# Backups of the products, to be packed again.
tar -xzf "$1/good/swarm.tgz" -C swarm
tar -xf "$1/good/ucp-mke-3.4.5.tar" -C ucp
tar -xzf "$1/good/images-classic.tar.gz" -C registry

tar -cf plain.tar plain
seq 1 100000 > numbers.txt
tar -cf numbers.tar numbers.txt plain
rm numbers.txt

install -m 600 "$1/passphrase" passphrase
if command -v gpg > /dev/null; then
    mkdir -m 700 "$GNUPGHOME"
    gpg='gpg --batch --quiet'
    $gpg --passphrase '' --quick-generate-key gallery@example.org rsa2048 default never 2> /dev/null
    key=$($gpg --list-keys --with-colons | grep ^fpr | head -n 1 | cut -d: -f10)
    $gpg --passphrase '' --quick-add-key "$key" rsa2048 encr never
    $gpg --armor --export > certificate.asc
    $gpg --armor --export-secret-keys > secret.asc
fi
