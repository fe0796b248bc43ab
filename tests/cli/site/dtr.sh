# Backs up a cluster of three managers and a worker, loses all four, restores it, and backs it up again.
. "$SCRIPTS/machines.sh"
. "$SCRIPTS/registry.sh"
install "$SCRIPTS/products.sh" bin/docker
id=5eb9459a7832
printf '%s\n' "$common" '[swarm]' '[ucp]' > manager.toml
printf '%s\n' "$common" '[images]' '[dtr]' "ucp-url = 'https://10.99.0.1:8443'" "ucp-username = 'admin'" \
    "ucp-password-file = '$SITE/pw'" 'ucp-insecure-tls = true' > worker.toml
back_up() {
    on "$1" veritar backup all --plan manager.toml &> log
    on "$2" veritar backup all --plan worker.toml &> log
    veritar audit backups --passphrase-file pw &> log
}
restore() {
    UCP_USERNAME=admin UCP_PASSWORD=password DTR_EXTERNAL_URL=https://dtr.example \
        on "$1" setsid --wait veritar restore "${@:2}" --yes --work-dir "$1/work" < /dev/null
}

boot m1 1; boot m2 2; boot m3 3; boot w1 4
on m1 docker swarm init --advertise-addr 10.99.0.1 > log
join m2 manager m1; join m3 manager m1; join w1 worker m1
on m1 docker config create site - <<< 'listen 80' > log
on m1 docker run --rm mirror.example/mirantis/ucp:3.4.5 install
on w1 docker run --rm mirror.example/mirantis/dtr:2.9.18 install --ucp-url https://10.99.0.1:8443 --ucp-node w1 \
    --dtr-external-url https://dtr.example --replica-id $id --replica-https-port 8443 --dtr-storage-volume moved > log
on w1 docker volume create dtr-registry-$id > log
cp -a "$images" w1/docker/volumes/moved/_data
back_up m1 w1
power_off m1 m2 m3 w1

# UCP and DTR have the same port, so DTR is refused on the manager before anything has changed.
boot new 1; boot w2 5
exits_with 2 restore new backups --passphrase-file pw --dtr-node new
test ! -e new/docker/swarm/raft
exits_with 3 restore new backups --passphrase-file pw
read -r _ _ for_worker < <(tail -n 1 log)
test "$(on new docker node ls --filter role=manager --quiet | wc -l)" = 1
test "$(on new docker config ls --format '{{.Name}}')" = site
exits_with 1 restore new $for_worker
grep -q ucp-controller log

join w2 worker new
exits_with 0 restore w2 $for_worker
has_images w2 dtr-registry-$id
on w2 docker port dtr-nginx-$id 443 | grep :8443 > log

# With another port, DTR also runs on the manager.
exits_with 0 restore new $for_worker --dtr-https-port 4443
has_images new dtr-registry-$id
back_up new w2
