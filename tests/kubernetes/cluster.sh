# A Kubernetes with one node: containerd, etcd, API server, controller manager, scheduler and kubelet.
readonly CLUSTER=$PWD/cluster ADDRESS=10.99.3.1
export KUBECONFIG=$CLUSTER/kubeconfig

start_cluster() {
    mkdir "$CLUSTER"
    isolate_node
    start_containerd
    start_control_plane
    start_kubelet
}

# Usage: start_daemon PROGRAM ARGUMENT...
start_daemon() {
    "$@" &>"$CLUSTER/$1.log" &
}

isolate_node() {
    hostname node
    ip link set lo up
    # The API server requires a default route. This one leads nowhere.
    ip link add nowhere up type bridge
    ip address add $ADDRESS/24 dev nowhere
    ip route add default dev nowhere

    local directory setting file
    for directory in /run /var/lib /var/log; do
        mount --types tmpfs --options mode=755 tmpfs $directory
    done
    # The kubelet would set these for the whole machine, so it is shown files that already have its values.
    for setting in vm/{overcommit_memory=1,panic_on_oom=0} kernel/{panic=10,panic_on_oops=1} \
        kernel/keys/{root_maxkeys=1000000,root_maxbytes=25000000}; do
        file=$(mktemp --tmpdir="$CLUSTER")
        echo "${setting#*=}" >"$file"
        mount --bind "$file" "/proc/sys/${setting%=*}"
    done
    mount --make-rshared /
}

start_containerd() {
    mkdir "$CLUSTER/cni"
    cat >"$CLUSTER/cni/pods.conflist" <<JSON
{"cniVersion": "0.4.0", "name": "pods", "plugins": [
  {"type": "bridge", "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.244.0.0/24"}}
]}
JSON
    cat >"$CLUSTER/containerd.toml" <<TOML
version = 2
root = "$CLUSTER/containerd"
disabled_plugins = [
  "io.containerd.internal.v1.opt", "io.containerd.internal.v1.tracing", "io.containerd.tracing.processor.v1.otlp"
]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "images.example/pause:1"
# Without CAP_SYS_RESOURCE, runc may not lower the OOM score of a pod.
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "$CLUSTER/cni" }
TOML
    start_daemon containerd --config "$CLUSTER/containerd.toml"
    eventually ctr version

    install_busybox "$CLUSTER/pause"
    load_image images.example/pause:1 "$CLUSTER/pause" '["sleep", "1d"]'
}

start_control_plane() {
    local key=$CLUSTER/accounts.key etcd=http://127.0.0.1:2379 token
    openssl genrsa -out "$key" 2048
    token=$(openssl rand -hex 16)
    echo "$token,admin,1,system:masters" >"$CLUSTER/tokens"
    cat >"$KUBECONFIG" <<YAML
apiVersion: v1
kind: Config
clusters: [{name: test, cluster: {server: "https://$ADDRESS:6443", insecure-skip-tls-verify: true}}]
users: [{name: admin, user: {token: "$token"}}]
contexts: [{name: test, context: {cluster: test, user: admin}}]
current-context: test
YAML

    start_daemon etcd --data-dir /var/lib/etcd --listen-client-urls $etcd --advertise-client-urls $etcd
    start_daemon kube-apiserver --etcd-servers $etcd --cert-dir "$CLUSTER/certificates" \
        --bind-address $ADDRESS --advertise-address $ADDRESS --service-cluster-ip-range 10.96.0.0/24 \
        --token-auth-file "$CLUSTER/tokens" --authorization-mode RBAC --kubelet-preferred-address-types InternalIP \
        --service-account-issuer https://cluster.example \
        --service-account-signing-key-file "$key" --service-account-key-file "$key"
    eventually kubectl get --raw /readyz

    local options=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
    start_daemon kube-scheduler "${options[@]}"
    start_daemon kube-controller-manager "${options[@]}" --service-account-private-key-file "$key" \
        --flex-volume-plugin-dir "$CLUSTER/plugins" --pvclaimbinder-sync-period 1s
}

start_kubelet() {
    cat >"$CLUSTER/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
failCgroupV1: false
oomScoreAdj: 0
protectKernelDefaults: true
makeIPTablesUtilChains: false
evictionHard: {memory.available: 10Mi}
imageGCHighThresholdPercent: 100
resolvConf: ""
volumePluginDir: $CLUSTER/plugins
YAML
    start_daemon kubelet --config "$CLUSTER/kubelet.yaml" --kubeconfig "$KUBECONFIG" --root-dir "$CLUSTER/kubelet" \
        --node-ip $ADDRESS
    eventually kubectl wait --for condition=Ready node/node
}

# Usage: install_busybox ROOT_DIRECTORY
install_busybox() {
    local name
    install -D "$(command -v busybox)" "$1/bin/busybox"
    for name in sh sleep cat touch tar; do
        ln --symbolic busybox "$1/bin/$name"
    done
}

# Usage: load_image NAME ROOT_DIRECTORY ENTRY_POINT_AS_JSON
load_image() {
    local directory digest
    directory=$(mktemp --directory --tmpdir="$CLUSTER")
    tar -cf "$directory/layer.tar" -C "$2" .
    digest=$(sha256sum "$directory/layer.tar" | cut -c 1-64)
    cat >"$directory/config.json" <<JSON
{"architecture": "$(dpkg --print-architecture)", "os": "linux", "config": {"Env": ["PATH=/bin"], "Entrypoint": $3},
 "rootfs": {"type": "layers", "diff_ids": ["sha256:$digest"]}}
JSON
    cat >"$directory/manifest.json" <<JSON
[{"Config": "config.json", "RepoTags": ["$1"], "Layers": ["layer.tar"]}]
JSON
    tar -c -C "$directory" manifest.json config.json layer.tar | ctr --namespace k8s.io images import - >/dev/null
}

# Usage: use_new_namespace NAME
use_new_namespace() {
    kubectl create namespace "$1"
    kubectl config set-context --current --namespace "$1"
    eventually kubectl get serviceaccount default
}

# Usage: create_claim NAME DIRECTORY
# The volume has the type `local`, because Kubernetes does not apply the `fsGroup` of a pod to a `hostPath`.
create_claim() {
    local volume=$1-$SRANDOM
    mkdir --parents "$2"
    kubectl create --filename - <<YAML
apiVersion: v1
kind: PersistentVolume
metadata: {name: $volume}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteMany]
  local: {path: "$PWD/$2"}
  nodeAffinity:
    required: {nodeSelectorTerms: [matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [node]}]]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $1}
spec: {volumeName: $volume, accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
YAML
}
