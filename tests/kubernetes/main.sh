# Starts the cluster, and runs the cases that the arguments name. `run` starts this script in new namespaces.
set -eEuo pipefail
trap 'echo "${BASH_SOURCE##*/}:$LINENO: failed: $BASH_COMMAND" >&2' ERR

fail() {
    echo "$1" >&2
    exit 1
}

# Usage: eventually COMMAND...
eventually() {
    local deadline=$((SECONDS + 180)) output
    until output=$("$@" 2>&1); do
        [ $SECONDS -lt $deadline ] || fail "timed out: $*: $output"
        sleep 0.3
    done
}

# Outside its namespaces, this script would change the mounts and the network of the machine.
[ $$ = 1 ] || fail "use tests/kubernetes/run"
. "$SCRIPTS/cluster.sh"
. "$SCRIPTS/audit.sh"
. "$SCRIPTS/msr.sh"

trap 'tail --lines 5 "$CLUSTER"/*.log' EXIT
start_cluster
load_veritar_image
trap - EXIT
printf '%-20s ready  %4d s\n' cluster $SECONDS

exit_code=0
for name; do
    start=$SECONDS
    mkdir "$name"
    # In a condition, the call would switch off `set -e` in the case.
    (
        cd "$name"
        install --mode 600 <(echo 'a long passphrase') passphrase
        use_new_namespace "${name//_/-}"
        "case_$name"
    ) &>"$name.log" &
    if wait $!; then
        result=passed
    else
        result=FAILED exit_code=1
        { cat "$name.log" && kubectl get pods --all-namespaces; } | sed 's/^/    /'
    fi
    printf '%-20s %s %4d s\n' "$name" $result $((SECONDS - start))
done
exit $exit_code
