set -eEu
# Docker prints its own errors. Its exit code 1 is replaced, because 1 means "not ready" for an audit.
trap 'exit 4' ERR

# Prints the tasks of service $1, each as STATE|ERROR|TASK|NODE.
tasks() {
  docker service ps "$1" --no-trunc --no-resolve --format '{{.CurrentState}}|{{.Error}}|{{.ID}}|{{.Node}}' 2>/dev/null
}

# Copies a list of tasks, except for those on lost nodes. Swarm neither ends nor moves these tasks.
on_live_nodes() {
  local lost
  lost=$(docker node ls --format '{{if eq .Status "Down"}}{{.ID}}{{end}}' 2>/dev/null </dev/null | grep .) || true
  if [ -n "$lost" ]; then grep -vF "$lost" || true; else cat; fi
}

# Succeeds if service $1 has unfinished tasks on live nodes. Prints each error once, and sets `is_stranded` if the only
# unfinished tasks are on lost nodes.
shown=
failures=0
declare -A failed=() refused=()
is_running() {
  local states state error task unfinished ended='Complete|Failed|Rejected|Shutdown|Orphaned|Remove'
  is_stranded=
  if ! states=$(tasks "$1"); then
    # The managers may be electing a leader.
    [ $((failures += 1)) -lt 60 ] || { echo "$1: docker cannot list its tasks; the service may have been removed" >&2; exit 4; }
    return 0
  fi
  failures=0
  while IFS='|' read -r state error task _; do
    [[ $state != Failed* ]] || failed[task$task]=1
    [[ $state != Rejected* && $error != *'exit (4)'* ]] || refused[task$task]=1
    # Docker puts the error in quotation marks.
    error=${error#\"} error=${error%\"}
    # A verdict other than "ready" is not an error of the job.
    [[ $1 != "$name-verdict" || $error != 'task: non-zero exit ('[1-4]')' ]] || continue
    [[ -z $error || $shown == *"$error"* ]] || { shown+=$error; echo "$1: $error" >&2; }
  done <<<"$states"
  # A task without a suitable node gets ten minutes, because another node may become free.
  [ $SECONDS -lt 600 ] || ended+='|Pending.*no suitable node'
  [ -n "$states" ] || return 0
  # Exit code 2 means invalid options, which a restart cannot fix.
  [[ $states != *'exit (2)'* ]] || return 1
  unfinished=$(grep -Ev "^($ended)" <<<"$states") || return 1
  [ -n "$(on_live_nodes <<<"$unfinished")" ] || { is_stranded=yes; return 1; }
}

# Succeeds if the tasks of service $1 keep failing, and none of them works for ten seconds. Swarm can exceed its own
# limit on restarts without end. A missing directory or image gets fewer attempts than a crash.
is_hopeless() {
  [ ${#refused[@]} -ge $((3 * workers)) ] || [ ${#failed[@]} -gt $((max_restarts * workers)) ] || return 1
  local lasting
  lasting=$({ tasks "$1"; sleep 10; tasks "$1"; } | on_live_nodes | grep -E '^(Preparing|Running)' | cut -d'|' -f3 | sort | uniq -d)
  [ -z "$lasting" ]
}

# Like is_running, but also succeeds in the pause before a failed task is restarted.
is_active() {
  is_running "$1" || { sleep 2; is_running "$1"; }
}

# Waits up to $2 seconds for the tasks of service $1.
wait_for() {
  local end=$((SECONDS + $2))
  while [ $SECONDS -lt $end ] && is_active "$1" && ! is_hopeless "$1"; do sleep 1; done
}

# Creates service $1 with the function $2, and waits up to $3 seconds for it. After the loss of a node, the service is
# created again. The new tasks skip the archives that have a result, and take over those that the node was reading.
run_service() {
  local id round
  for round in 1 2 3; do
    failed=() refused=()
    # If two runs start at the same time, one of them fails here, because service names must be unique.
    id=$("$2")
    own_services+=" $id"
    # From now on, this run also removes the secrets that a killed run left behind.
    own_secrets=$secrets
    wait_for "$1" "$3"
    [[ -n $is_stranded && $round != 3 ]] || break
    echo "$1: a node was lost, so the other nodes finish its work" >&2
    docker service rm "$id" >/dev/null
  done
}

# Merges on a node where a worker has succeeded, because other nodes may lack the directories or the image.
merge_on_proven_node() {
  local node
  node=$(tasks "$name" | on_live_nodes | grep ^Complete | cut -sd'|' -f4 | head -n 1)
  merge ${node:+"--constraint=node.id==$node"}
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
run_service "$name" verify 43200
if [ -n "$shown" ]; then
  # Show the error output of the containers. The timeout is needed because a lost node does not answer.
  timeout 20 docker service logs --raw "$name" 2>&1 >/dev/null | sort -u | head -n 20 >&2 || true
fi
if [ ${#refused[@]} -gt 0 ] && ! tasks "$name" | grep -q ^Complete; then
  echo "$name: no worker could finish; check that all nodes have the image and the directories, and that the user may use them" >&2
  exit 4
fi
run_service "$name-verdict" merge_on_proven_node 3600
task=$(docker service ps "$name-verdict" --no-trunc --quiet)
result=$(docker inspect --type=task --format='{{.Status.State}} {{.Status.ContainerStatus.ExitCode}}' "$task" 2>/dev/null) ||
  result='its task did not start'
case $result in
  'complete 0' | 'failed '[1-9]*)
    docker service logs --raw "$name-verdict"
    exit "${result#* }"
    ;;
esac
echo "$name-verdict has no verdict: $result" >&2
exit 4
