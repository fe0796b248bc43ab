bytes 0800 1200 > 0000000000000000-0000000000000000.snap
probed 0 'snapshot is empty' raft-snapshot *.snap

manifest=duplicity-full.20260101T000000Z.manifest
printf 'Volume %d:\n    Hash SHA1 %040d\n' 1 0 3 0 > $manifest
probed 1 'volume 2 is not listed' duplicity $manifest
truncate -s 16M $manifest
probed 3 'too many volumes' duplicity $manifest

printf 'Hostname a\nLocaldir b\nFilelist 0\n' > $manifest
probed 1 'lists no volume' duplicity $manifest
printf 'Volume 1:\n    Hash SHA1 %040d\n' 0 > $manifest
probed 3 'volumes may be missing' duplicity $manifest
cp "$corpus/kept/ucp-mke-3.4.5.tar.gpg" $manifest.gpg
probed 3 'the manifest could not be decrypted' duplicity $manifest.gpg

echo > blank.json
probed 1 'only white space' json blank.json

printf '# v2 git bundle\n%040d refs/heads/main\n\nPACK\0\0\0\2\0\0\0\1' 1 > short.bundle
probed 1 'before its first object' git-bundle short.bundle

# Each of the two meta pages has the version.
tar -xf "$corpus/good/swarm-autolock.tgz"
changed swarm/worker/tasks.db 20 '\3'; put bad.db 4116 '\3'
probed 1 'version 3 is not supported' bbolt bad.db

sed -i '9s/^.\{8\}/AAAAAAAA/' swarm/certificates/swarm-node.key; tar -cf locked.tar swarm
says 1 'error[swarm/' verify locked.tar --unlock-key-file <(cat "$corpus/unlock-key")
