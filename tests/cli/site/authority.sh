# Restores a Swarm whose external certificate authority was UCP, and lets a new node join.
. "$SCRIPTS/machines.sh"
mkdir backups
settings() { on "$1" docker info --format '{{with .Swarm.Cluster}}{{.TLSInfo}} {{.Spec.CAConfig.NodeCertExpiry}}{{end}}'; }

boot old 1; boot worker 2
on old docker swarm init --advertise-addr 10.99.0.1 --cert-expiry 1000h > log
on old docker swarm update --external-ca protocol=cfssl,url=https://10.99.0.1:12381/api/v1/cfssl/sign > log
old_settings=$(settings old)
on old veritar backup swarm --to backups --unencrypted --live &> log
power_off old

boot new 1
exits_with 0 on new veritar restore backups --yes --work-dir new/work < /dev/null
join worker worker new
test "$(settings new)" = "$old_settings"
