# Backs up a stand-in for MSR 3, deletes it, and restores it into a new installation. Neither the installation nor its
# namespace has the default name, so the restore must take both from the receipts.
readonly MSR_IMAGE=images.example/msr/msr-api:3.1.5 CORPUS=$SCRIPTS/../../corpus

case_msr() {
    mkdir original backups restored
    gzip -dc "$CORPUS/good/msr-3.1.5-metadata.tar.gz" >original/metadata.tar
    tar -xf "$CORPUS/good/images-by-id.tar.gz" -C original --strip-components 2
    load_msr_image
    install_msr old
    cp --archive original/docker old/storage
    cp original/metadata.tar old/database

    veritar backup msr --installation shop --to backups --passphrase-file passphrase
    veritar backup images --claim shop --to backups --passphrase-file passphrase
    veritar audit backups --passphrase-file passphrase --max-age 1h

    kubectl delete deployment/shop-api persistentvolumeclaim/shop{,-database} --cascade=foreground
    rm --recursive old
    install_msr new

    kubectl config set-context --current --namespace default
    # The restore asks where the volume for the images is mounted.
    timeout 600 veritar restore backups --passphrase-file passphrase --yes <<<"$PWD/new/storage"
    kubectl config set-context --current --namespace msr

    # The restart has made the second revision.
    kubectl rollout status deployment/shop-api --revision 2 --timeout 180s
    eventually has_one_pod
    kubectl exec deployment/shop-api -- tar -c storage database | tar -x -C restored
    cmp original/metadata.tar restored/database/metadata.tar
    diff --recursive original/docker restored/storage/docker
    test -e restored/database/registered
}

has_one_pod() {
    test "$(kubectl get pods --output name | wc --lines)" = 1
}

load_msr_image() {
    install_busybox image
    cat >image/bin/msr <<'MSR'
#!/bin/sh
case $* in
'backup -') cat /database/metadata.tar ;;
'restore -') cat >/database/metadata.tar ;;
'auth register https://shop-enzi:4443/enzi') touch /database/registered ;;
*) exit 64 ;;
esac
MSR
    chmod +x image/bin/msr
    load_image $MSR_IMAGE image '["sleep", "1d"]'
}

# Usage: install_msr DIRECTORY_FOR_VOLUMES
install_msr() {
    create_claim shop "$1/storage"
    create_claim shop-database "$1/database"
    kubectl create --filename - <<YAML
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop-api, labels: {app.kubernetes.io/instance: shop}}
spec:
  selector: {matchLabels: {app: api}}
  template:
    metadata: {labels: {app: api}}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 1
      containers:
        - name: api
          image: $MSR_IMAGE
          volumeMounts: [{name: storage, mountPath: /storage}, {name: database, mountPath: /database}]
      volumes:
        - {name: storage, persistentVolumeClaim: {claimName: shop}}
        - {name: database, persistentVolumeClaim: {claimName: shop-database}}
YAML
    kubectl rollout status deployment/shop-api --timeout 180s
}
