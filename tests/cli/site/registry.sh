# Prepares the data that the stand-ins for DTR and MSR need: a small system, metadata, and the images that fit it.
mkdir -p busybox/bin storage backups
cp "$(command -v busybox)" busybox/bin
for name in sh sleep cat; do ln -s busybox "busybox/bin/$name"; done
tar -cf busybox.tar -C busybox .
tar -xf "$CORPUS/good/images-by-id.tar.gz" -C storage
images=$(find storage -type d -path '*/_data/docker')
gzip -dc "$CORPUS/good/msr-2.9.18-metadata.tar.gz" > dtr.tar
echo 'a long passphrase' > pw
common="[common]
to = '$SITE/backups'
passphrase-file = '$SITE/pw'"

# has_images MACHINE CONTAINER
has_images() { rm -rf copy; on "$1" docker cp "$2:/storage/docker" copy > log; diff -r "$images" copy; }
