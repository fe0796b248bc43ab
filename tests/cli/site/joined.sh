# Backs up Swarm on a manager that joined without --advertise-addr, and UCP on another manager. Restores the cluster
# without and with the receipts, and then restores only UCP on the healthy Swarm.
. "$SCRIPTS/machines.sh"
. "$SCRIPTS/registry.sh"
install "$SCRIPTS/products.sh" bin/docker
data_address=10.99.0.102
interlock=com.docker.ucp.interlock.conf
printf '%s\n' 'ListenAddr = ":8080"' '[Extensions.default]' '  PublishedPort = 8080' > default.toml
printf '%s\n' 'ListenAddr = ":8080"' '[Extensions.default]' '  PublishedPort = 8081' > custom.toml

restore() { on "$1" veritar restore "${@:2}" --passphrase-file pw --yes --work-dir "$1/work" < /dev/null; }
create_service() { on "$1" docker service create --detach --no-resolve-image --name "${@:2}" > log; }
boot_with_old_addresses() { boot "$1" 2; on "$1" ip addr add $data_address/24 dev eth0; }
swarm_settings() {
    on "$1" docker info --format '{{with .Swarm.Cluster}}{{.ID}} {{.DefaultAddrPool}} {{.SubnetSize}} {{.DataPathPort}}{{end}}'
}
workload() { on "$1" docker inspect --format '{{.ID}}' shop shop-password; }

# Does what UCP does when an administrator enables layer 7 routing.
enable_interlock() {
    on "$1" docker config create $interlock-1 default.toml &> log
    create_service "$1" ucp-interlock --replicas 0 --config source=$interlock-1,target=/config.toml interlock
}

# restore_with_interlock NAME ARGUMENT...: the restore stops at its last step until layer 7 routing is enabled.
restore_with_interlock() {
    rm -f interlock.toml
    exits_with 1 restore "$@"
    grep -q 'enable layer 7 routing' log
    enable_interlock "$1"
    exits_with 0 restore "$1"

    local config target
    read -r config target < <(on "$1" docker service inspect ucp-interlock \
        --format '{{range .Spec.TaskTemplate.ContainerSpec.Configs}}{{.ConfigName}} {{.File.Name}} {{end}}')
    test "$target" = /config.toml
    test "$(on "$1" docker config inspect --format '{{printf "%s" .Spec.Data}}' "$config")" = "$(cat custom.toml)"
}

has_ready_node() { test "$(on "$1" docker node inspect --format '{{.Status.State}}' "$2")" = ready; }

# check_swarm MANAGER NEW-NODE
check_swarm() {
    test "$(on "$1" docker node inspect --format '{{.ManagerStatus.Addr}}' self)" = 10.99.0.2:2377
    grep "\"DataPathAddr\":\"$data_address\"" "$1/docker/swarm/docker-state.json" > log
    test "$(swarm_settings "$1")" = "$old_settings"
    test "$(workload "$1")" = "$old_workload"
    join "$2" manager "$1"
    eventually has_ready_node "$1" "$2"

    # `docker info` shows the old address pool even if the engine does not use it.
    on "$1" docker network create --driver overlay added > log
    eventually on "$1" sh -c 'docker network inspect added | grep Subnet'
    grep -q '"10\.77\..*/26"' log
}

boot m1 1; boot_with_old_addresses m2; boot m3 3
on m1 docker swarm init --advertise-addr 10.99.0.1 --data-path-port 7789 \
    --default-addr-pool 10.77.0.0/16 --default-addr-pool-mask-length 26 > log
join m2 manager m1 --data-path-addr $data_address; join m3 manager m1
on m1 docker run --rm mirror.example/mirantis/ucp:3.4.5 install
on m1 docker secret create shop-password - <<< 'a secret' > log
create_service m1 shop --secret shop-password --stop-grace-period 0s localhost/shop /bin/sleep 9999

# The settings in use are neither the oldest nor the newest config.
enable_interlock m1
on m1 docker config create $interlock-2 custom.toml > log
on m1 docker config create $interlock-3 default.toml > log
on m1 docker service update --detach --config-rm $interlock-1 --config-add source=$interlock-2,target=/config.toml \
    ucp-interlock > log
old_settings=$(swarm_settings m1) old_workload=$(workload m1)

on m2 veritar backup swarm --to backups --passphrase-file pw &> log
on m1 veritar backup ucp --to backups --passphrase-file pw &> log
power_off m1 m2 m3
mkdir no-receipts
cp backups/*.gpg no-receipts

boot other 9
for directory in backups no-receipts; do
    exits_with 0 veritar audit $directory --passphrase-file pw
    grep -q 'saved settings of Interlock' log
    exits_with 1 restore other $directory
    grep -q 10.99.0.2 log
    test ! -e other/docker/swarm/raft
done

boot_with_old_addresses first
restore_with_interlock first no-receipts
check_swarm first other
power_off first other

boot_with_old_addresses second; boot added 5
on second docker import busybox.tar localhost/shop > log
restore_with_interlock second backups
check_swarm second added

# A restore of only UCP replaces its container, while the container of the service keeps running.
container() { on second docker container ls --quiet --filter "name=$1" | grep .; }
eventually container shop
shop=$(container shop) controller=$(container ucp-controller)
restore_with_interlock second backups --parts ucp
new_controller=$(container ucp-controller)
test "$new_controller" != "$controller"
test "$(workload second)" = "$old_workload"
test "$(on second docker exec "$shop" cat /run/secrets/shop-password)" = 'a secret'
has_ready_node second added

# The audit must not present an unused config as the settings of Interlock.
veritar audit backups --passphrase-file pw --format json | grep -A 3 '"audit/interlock"' > log
grep -q $interlock-2 log
