# Backs up MSR 3 on Swarm, and restores it into a new installation. The names of the services and of the volume are those
# in "Restore the data extract" in the migration guide of MSR 3.1, but the stack does not have the default name.
. "$SCRIPTS/machines.sh"
. "$SCRIPTS/registry.sh"
mkdir metadata
tar -xf dtr.tar -C metadata
mv metadata/* metadata/dtr-backup-v3.1.5
tar -cf busybox/backup.tar -C metadata --sort=name dtr-backup-v3.1.5
cat > busybox/bin/msr <<'MSR'
#!/bin/sh
case $* in
'backup -') cat /backup.tar ;;
'restore -') cat > /storage/restored.tar ;;
'auth register https://msr-enzi-api:4443/enzi') ;;
*) exit 64 ;;
esac
MSR
chmod +x busybox/bin/msr
tar -cf busybox.tar -C busybox .

is_up() { test "$(on "$1" docker container ls --quiet | wc -l)" = 5; }
install_msr() {
    on "$1" docker swarm init --advertise-addr eth0
    on "$1" docker import busybox.tar msr/msr-api:3.1.5
    for name in api-server registry enzi-api garant jobrunner; do
        on "$1" docker service create --detach --no-resolve-image --stop-grace-period 0s --update-monitor 1s \
            --name "shop_msr-$name" --mount source=shop_msr-storage,target=/storage msr/msr-api:3.1.5 /bin/sleep 9999
    done
    eventually is_up "$1"
} > log
printf '%s\n' "$common" '[images]' '[msr]' "installation = 'shop'" "kubectl = 'false'" > plan.toml

boot old 1; boot new 2
install_msr old
cp -a "$images" old/docker/volumes/shop_msr-storage/_data
on old veritar backup all --plan plan.toml &> log
veritar audit backups --passphrase-file pw &> log
exits_with 1 veritar audit backups/images*.gpg --passphrase-file pw

exits_with 1 on new veritar restore backups --passphrase-file pw --yes --work-dir work
install_msr new
on new veritar restore --passphrase-file pw --yes --work-dir work &> log
cmp busybox/backup.tar new/docker/volumes/shop_msr-storage/_data/restored.tar
has_images new "$(on new docker container ls --quiet --filter name=msr-registry)"
on new veritar backup all --plan plan.toml &> log
