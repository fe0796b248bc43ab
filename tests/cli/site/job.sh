# Runs audits as Swarm jobs whose image is in a registry with a password.
. "$SCRIPTS/machines.sh"
boot m1 1; boot w1 2
on m1 docker swarm init --advertise-addr 10.99.0.1 > log
join w1 worker m1

perl -e 'print "user:", crypt("password", q($2b$05$) . "u" x 22), "\n"' > passwords
cat > registry.yml <<REGISTRY
version: 0.1
storage: { filesystem: { rootdirectory: $SITE/registry } }
http: { addr: "10.99.0.1:5000" }
auth: { htpasswd: { realm: site, path: $SITE/passwords } }
REGISTRY
on m1 docker-registry serve registry.yml &> registry.log &
log_in() { on m1 docker login --username user --password-stdin 10.99.0.1:5000 <<< password; }
eventually log_in

image=10.99.0.1:5000/veritar:1
mkdir image backups results
strip -o image/veritar "$(command -v veritar)"
ldd image/veritar | grep -o '/[^ ]*' | xargs cp --parents --dereference -t image
tar -c --mode a+rx -C image . | on m1 docker import --change 'ENTRYPOINT ["/veritar"]' - $image > log
on m1 sh -c "docker push $image && docker image rm $image" > log
on m1 veritar backup swarm --to backups --unencrypted --live &> log
job() { veritar job swarm "$@" --results "$SITE/results" --image $image --workers 2 > job.sh; on m1 timeout 300 bash job.sh; }

exits_with 0 job "$SITE/backups" --user 0
exits_with 4 job "$SITE/unmounted" --user 0
grep -q "does not exist: $SITE/unmounted" log
chown -R 65532 results
exits_with 4 job "$SITE/backups"
grep -qi 'permission denied' log
chown -R 0 results

# The manager notices the loss only after it has given the node a task.
power_off w1
exits_with 0 job "$SITE/backups" --user 0
grep -q 'a node was lost' log
