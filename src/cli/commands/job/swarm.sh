set -eEu
# Docker prints its own errors. Its exit code 1 is replaced, because 1 means "not ready" for an audit.
trap 'exit 4' ERR

# Succeeds if service $1 has unfinished tasks. Prints each of their errors once.
shown=
failures=0
is_running() {
  local states error ended='Complete|Failed|Rejected|Shutdown|Orphaned|Remove'
  if ! states=$(docker service ps "$1" --no-trunc --format '{{.CurrentState}}|{{.Error}}' 2>/dev/null); then
    # The managers may be electing a leader.
    [ $((failures += 1)) -lt 60 ] || { echo "$1: docker cannot list its tasks; the service may have been removed" >&2; exit 4; }
    return 0
  fi
  failures=0
  while IFS='|' read -r _ error; do
    # Docker puts the error in quotation marks.
    error=${error#\"} error=${error%\"}
    # A verdict other than "ready" is not an error of the job.
    [[ $1 != "$name-verdict" || $error != 'task: non-zero exit ('[1-4]')' ]] || continue
    [[ -z $error || $shown == *"$error"* ]] || { shown+=$error; echo "$1: $error" >&2; }
  done <<<"$states"
  # A task without a suitable node gets ten minutes, because another node may become free.
  [ $SECONDS -lt 600 ] || ended+='|Pending.*no suitable node'
  # Exit code 2 means invalid options, which a restart cannot fix.
  [ -z "$states" ] || { [[ $states != *'exit (2)'* ]] && grep -Eqv "^($ended)" <<<"$states"; }
}

# Like is_running, but also succeeds in the pause before a failed task is restarted.
is_active() {
  is_running "$1" || { sleep 2; is_running "$1"; }
}

# Waits up to $2 seconds for the tasks of service $1.
wait_for() {
  local end=$((SECONDS + $2))
  while [ $SECONDS -lt $end ] && is_active "$1"; do sleep 1; done
}

# Only what this run has created is removed, because another run may use the same names.
own_services=
own_secrets=
remove() {
  local item
  for item in $own_services; do docker service rm "$item" || true; done
  for item in $own_secrets; do docker secret rm "$item" || true; done
} >/dev/null 2>&1

# The name changes with the file: a secret with the same name has the same content.
create_secret() {
  if ! docker secret inspect "$1" >/dev/null 2>&1; then
    docker secret create "$1" "$2" >/dev/null
    own_secrets+=" $1"
  fi
}

for service in "$name" "$name-verdict"; do
  id=$(docker service inspect --format='{{.ID}}' "$service" 2>/dev/null) || continue
  if is_active "$service"; then
    echo "$service is already running; wait until it ends, stop it with \`docker service rm $service\`, or use another --name" >&2
    exit 4
  fi
  # The service is left over from a run that was killed.
  docker service rm "$id" >/dev/null 2>&1 || true
done
trap remove EXIT
create_secrets
# If two runs start at the same time, one of them fails here, because service names must be unique.
own_services=$(verify)
# From now on, this run also removes the secrets that a killed run left behind.
own_secrets=$secrets
wait_for "$name" 43200
if [ -n "$shown" ]; then
  # Show the error output of the containers. The timeout is needed because a lost node does not answer.
  timeout 20 docker service logs --raw "$name" 2>&1 >/dev/null | sort -u | head -n 20 >&2 || true
fi
own_services+=" $(merge)"
wait_for "$name-verdict" 3600
task=$(docker service ps "$name-verdict" --no-trunc --quiet)
result=$(docker inspect --type=task --format='{{.Status.State}} {{.Status.ContainerStatus.ExitCode}}' "$task")
case $result in
  'complete 0' | 'failed '[1-9]*)
    docker service logs --raw "$name-verdict"
    exit "${result#* }"
    ;;
esac
echo "$name-verdict has no verdict: $result" >&2
exit 4
