#!/bin/bash
# Stands in for the images of UCP and DTR. It is installed as `docker`, and passes all other commands to the real client.
# The containers, volumes and published ports that it creates are real.
#
# The names and options come from these sources:
# - containers `dtr-COMPONENT-ID` and volumes `dtr-rethink-ID`, `dtr-registry-ID`: docker/docs, ee/dtr/architecture.md
# - `DTR_VERSION` and the options of `backup` and `restore`: docker/docs, ee/dtr/admin/disaster-recovery
# - `restore` as a new installation that requires `--replica-id`: the CLI reference of MSR 2.9
# - `destroy --replica-id`, and the product's image next to those of its containers: Mirantis/launchpad, pkg/msr/msr.go
# - `uninstall-ucp --id`, and that `restore` refuses a swarm with parts of UCP: the CLI reference of MKE
#
# No source says whether `uninstall-ucp` survives lost nodes, or `destroy` a missing replica. Here, both fail.
set -euo pipefail
line=" $* "
[[ $line =~ \ run\ .*\ ([^\ ]+)/(ucp|dtr):([0-9.]+)\ ([a-z-]+) ]] || exec "$REAL_DOCKER" "$@"
organisation=${BASH_REMATCH[1]} product=${BASH_REMATCH[2]} version=${BASH_REMATCH[3]} command=${BASH_REMATCH[4]}

fail() { echo "level=fatal msg=\"$1\"" >&2; exit 1; }
option() { if [[ $line =~ \ --$1\ ([^\ ]+) ]]; then echo "${BASH_REMATCH[1]}"; else echo "${2?--$1 is required}"; fi; }
# start IMAGE NAME OPTION...
start() {
    docker import "$SITE/busybox.tar" "$organisation/$1:$version"
    docker run --detach --restart always --stop-timeout 0 --name "${@:2}" "$organisation/$1:$version" /bin/sleep 9999
} > /dev/null

[ "$organisation" = mirror.example/mirantis ] || fail "pull access denied for $organisation"
[ "$product" = ucp ] || [ "$(option ucp-url)" = "https://10.99.0.1:8443" ] || fail "UCP is not at $(option ucp-url)"
[ "$command" != restore ] || cmp - "$SITE/$product.tar"
cluster() { docker info --format '{{.Swarm.Cluster.ID}}'; }

case $product-$command in
ucp-install | ucp-restore)
    start ucp-controller ucp-controller --publish 8443:8080 --label "com.docker.ucp.version=$version" \
        --label "com.docker.ucp.InstanceID=$(cluster)"
    docker service create --detach --no-resolve-image --replicas 0 --name ucp-manager-agent agent > /dev/null ;;
ucp-uninstall-ucp)
    option id
    ! docker node ls --format '{{.Status}}' | grep -v Ready || fail 'timed out'
    docker service ls --quiet --filter name=ucp- | xargs docker service rm
    docker config ls --quiet --filter name=com.docker.ucp.interlock | xargs --no-run-if-empty docker config rm
    docker container ls --all --quiet --filter name=ucp-controller | xargs --no-run-if-empty docker container rm --force ;;
ucp-backup)
    cd "$(mktemp -d -p "$SITE")"
    tar -xf "$CORPUS/good/ucp-mke-3.4.5.tar"
    sed -i "s/dq1o7bmxkq8xbb5o6e7e0e3tz/$(cluster)/" ./*.json
    docker container inspect --format '{{json .}}' ucp-controller > ucp-controller.json
    mv ucp-backup/* "ucp-backup/$(date +%s000)"
    tar -c ./* | tee "$SITE/ucp.tar" ;;
dtr-install | dtr-restore)
    [ "$(option ucp-node)" = "$HOSTNAME" ] || fail 'the images are on another node'
    option dtr-external-url
    id=$(option replica-id)
    storage=$(option dtr-storage-volume "dtr-registry-$id")
    start dtr-nginx "dtr-nginx-$id" -p "$(option replica-http-port 80):80" -p "$(option replica-https-port 443):443"
    start dtr-rethink "dtr-rethinkdb-$id" --volume "dtr-rethink-$id:/data"
    for name in api registry; do start "dtr-$name" "dtr-$name-$id" -v "$storage:/storage" -e "DTR_VERSION=$version"; done ;;
dtr-backup)
    docker container inspect "dtr-rethinkdb-$(option existing-replica-id)" > /dev/null
    cat "$SITE/dtr.tar" ;;
dtr-destroy)
    docker container ls --all --quiet --filter "name=$(option replica-id)" | xargs docker container rm --force
    docker volume ls --quiet --filter "name=$(option replica-id)" | xargs docker volume rm ;;
*) fail "unknown command $command" ;;
esac
