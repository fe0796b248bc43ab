# Runs the manifests of `veritar job kubernetes`, with the commands that their comments give.
readonly IMAGE=images.example/veritar:1 WORKERS=veritar-audit VERDICT=veritar-audit-verdict

# The archive of a killed worker is still verified, and only the damaged archive is reported.
case_killed_worker() {
    prepare_audit
    write_archive large 32M
    printf 'some damage' | dd of=backups/wiki.tar.gpg bs=1 seek=5000 conv=notrunc status=none

    generate_manifest
    kubectl apply --filename audit.yaml
    kill_reader_of large.tar.gpg

    expect_verdict 1
    grep '^error.*wiki.tar.gpg.*openpgp/integrity' report
    grep '^NOT READY 3 series: 2 ready, 1 not ready' report
    test "$(exit_codes $WORKERS | sort | xargs)" = '0 0 137'
}

# The second verdict must not reuse the error that the workers of the first run have stored.
case_repeated_run() {
    prepare_audit
    chmod 600 backups/wiki.tar.gpg
    generate_manifest
    kubectl apply --filename audit.yaml
    expect_verdict 4
    grep --ignore-case 'wiki.tar.gpg.*permission denied' report
    kubectl delete --filename audit.yaml --cascade=foreground

    # The workers start late, as on a cluster that has no room for them.
    generate_manifest --user 0
    apply_only $VERDICT
    eventually kubectl logs job/$VERDICT
    # The merge prints nothing while it waits, so there is no event to wait for.
    sleep 15
    ! has_ended $VERDICT || fail "the verdict did not wait for its workers: $(kubectl logs job/$VERDICT)"
    apply_only $WORKERS

    expect_verdict 0
    grep '^READY 2 series' report
}

case_schedule() {
    prepare_audit
    generate_manifest --schedule '* * * * *'
    kubectl apply --filename audit.yaml
    suspend_after_first_job $WORKERS
    suspend_after_first_job $VERDICT

    expect_verdict 0 "$(newest_job_of $WORKERS)" "$(newest_job_of $VERDICT)"
    grep '^READY 2 series' report
}

load_veritar_image() {
    install -D "$(command -v veritar)" image/bin/veritar
    # A static program has no libraries.
    local library
    for library in $(ldd image/bin/veritar | grep --only-matching '/[^ ]*' || true); do
        install -D "$library" "image$library"
    done
    load_image $IMAGE image '["veritar"]'
}

prepare_audit() {
    create_claim backups backups
    create_claim results results
    write_archive shop 100K
    write_archive wiki 100K
}

# Usage: write_archive NAME SIZE
write_archive() {
    head --bytes "$2" /dev/urandom >"$1.data"
    tar -c "$1.data" | gpg --quiet --batch --symmetric --passphrase-file passphrase --s2k-count 65536 \
        --compress-algo none --output "backups/$1.tar.gpg"
}

# Usage: generate_manifest [OPTION...]    Also creates the secret.
generate_manifest() {
    veritar job kubernetes /backups --results /results --passphrase-file passphrase --image $IMAGE --workers 2 \
        "$@" >audit.yaml
    run_printed_command First
}

# Usage: run_printed_command LABEL    Runs the command that follows `LABEL:` in the comments of the manifest.
run_printed_command() {
    local command
    command=$(sed -n "s/^#.* $1: //p" audit.yaml)
    [ -n "$command" ] || fail "the manifest has no command after \`$1:\`"
    timeout 180 bash -e -o pipefail -c "$command"
}

# Usage: apply_only JOB
apply_only() {
    kubectl create --filename audit.yaml --dry-run=client --output json |
        jq --arg name "$1" 'select(.metadata.name == $name)' | kubectl apply --filename -
}

# Usage: kill_reader_of ARCHIVE    Kills a worker that has claimed the archive in the results, and still has it open.
kill_reader_of() {
    local deadline=$((SECONDS + 180)) process descriptor
    while [ $SECONDS -lt $deadline ]; do
        sleep 0.05
        compgen -G "results/$WORKERS/$1-*.json" >/dev/null || continue
        # Only the processes of this cluster are visible in its namespace.
        for process in $(pgrep --full '^veritar .*--partition' || true); do
            for descriptor in "/proc/$process/fd/"*; do
                if [ "$descriptor" -ef "backups/$1" ]; then
                    kill -KILL "$process"
                    return
                fi
            done
        done
    done
    fail "no worker was seen reading $1"
}

# Usage: newest_job_of CRON_JOB    Fails if there is none.
newest_job_of() {
    kubectl get jobs --output name | grep --only-matching "$1-[0-9]\+$" | sort | tail --lines 1
}

# Usage: suspend_after_first_job CRON_JOB
suspend_after_first_job() {
    eventually newest_job_of "$1"
    kubectl patch cronjob "$1" --patch '{"spec": {"suspend": true}}'
}

# Usage: exit_codes JOB    Prints a line for each pod that has ended.
exit_codes() {
    kubectl get pods --selector "job-name=$1" --output json |
        jq '.items[].status.containerStatuses[]?.state.terminated.exitCode // empty'
}

# Usage: has_ended JOB
has_ended() {
    test -n "$(exit_codes "$1")"
}

# Usage: expect_verdict EXIT_CODE [JOB_OF_WORKERS JOB_OF_VERDICT]    Saves the verdict in the file `report`.
expect_verdict() {
    local workers=${2:-$WORKERS} verdict=${3:-$VERDICT} exit_code
    kubectl wait --for condition=Complete "job/$workers" --timeout 180s
    kubectl logs --selector "job-name=$workers" --tail -1 | tee workers.log
    eventually has_ended "$verdict"
    run_printed_command 'To see the verdict' | tee report

    exit_code=$(exit_codes "$verdict")
    [ "$exit_code" = "$1" ] || fail "the verdict has the exit code $exit_code instead of $1"
    ! grep '^warning:' workers.log report || fail "a pod has warned about its setup, such as the mode of a secret file"
}
