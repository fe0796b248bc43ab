# Breaks one image of four in a real registry, backs it up, and follows the audit.
. "$SCRIPTS/machines.sh"
mkdir backups
printf '%s\n' 'version: 0.1' "storage: {filesystem: {rootdirectory: $SITE/storage}}" 'http: {addr: ":5000"}' > registry.yml
boot host 1
on host docker-registry serve registry.yml &> registry.log &
for name in a b c d; do
    echo $name > file
    tar -c file | on host docker import - localhost:5000/$name > log
    eventually on host docker push localhost:5000/$name
    on host docker image rm localhost:5000/$name > log
done
for blob in $(ls storage/docker/registry/v2/repositories/a/_layers/sha256); do
    rm -r storage/docker/registry/v2/blobs/sha256/*/"$blob"
done
exits_with 1 on host veritar backup images --directory storage --to backups --unencrypted
rm -r storage/docker

exits_with 1 veritar audit backups
sed -n '/^How to restore/,$s/^        //p' log > steps
grep -q "$SITE/storage/docker" steps
exits_with 0 on host bash -e steps
for name in b c d; do exits_with 0 on host docker pull localhost:5000/$name; done
