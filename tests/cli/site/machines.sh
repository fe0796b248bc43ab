# Defines machines with a real Docker engine each. They share the current directory, and reach only each other.
# The caller runs in namespaces of its own, so everything ends with it.
set -eEuo pipefail
exec 7>&2
trap 'echo "failed in lines $LINENO ${BASH_LINENO[*]}: $BASH_COMMAND" | cat log - >&7' ERR
umask 077
export SITE=$PWD HOME=$PWD REAL_DOCKER=$(command -v docker)
mkdir bin
touch log
PATH=$SITE/bin:$PATH
ip link add switch type bridge
ip link set switch up

cat > bin/systemctl <<'SYSTEMCTL'
#!/bin/bash
pid=$(cat /run/docker.pid 2> /dev/null)
case $1 in
start)
    [ -n "$pid" ] || setsid dockerd --data-root "$SITE/$HOSTNAME/docker" --cgroup-parent /veritar-site \
        --insecure-registry 10.99.0.0/24 < /dev/null &>> "$SITE/$HOSTNAME/log" &
    timeout 60 sh -c 'until docker version; do sleep 0.2; done' &> /dev/null ;;
stop) while [ -e "/proc/${pid:-none}" ]; do [ -n "${sent:-}" ] || kill "$pid"; sent=yes; sleep 0.1; done ;;
show) echo LoadState=loaded ;;
*) exit 3 ;;
esac
SYSTEMCTL
chmod +x bin/systemctl

eventually() { for _ in $(seq 300); do "$@" &> log && return; sleep 0.3; done; return 1; }
exits_with() { local code=0; "${@:2}" &> log || code=$?; [ $code = "$1" ]; }

# on NAME COMMAND...
on() { nsenter --target "$(cat "$SITE/$1/pid")" --net --uts --pid --mount --wd "${@:2}"; }

# boot NAME NUMBER: starts a machine with the address 10.99.0.NUMBER.
boot() {
    mkdir "$1"
    unshare --net --uts --pid --fork --kill-child --mount-proc \
        bash -c "hostname $1; mount -t tmpfs none /run; mkdir /run/lock; touch $1/up; sleep infinity & wait" &> /dev/null &
    eventually test -e "$1/up"
    pgrep --parent $! > "$1/pid"
    disown
    ip link add "to-$1" type veth peer name eth0 netns "$(cat "$1/pid")"
    ip link set "to-$1" master switch up
    on "$1" sh -c "ip addr add 10.99.0.$2/24 dev eth0; ip link set eth0 up; ip link set lo up; systemctl start docker"
}

power_off() { for name; do ip link delete "to-$name"; kill -9 "$(cat "$name/pid")"; done; }

# join NAME ROLE MANAGER OPTION...: runs the command that the manager prints, which has the address that it advertises.
join() { on "$1" $(on "$3" docker swarm join-token "$2" | grep 'docker swarm join') "${@:4}" &> log; }
