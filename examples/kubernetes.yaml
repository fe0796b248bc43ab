# Before you apply this file, store the passphrase in a secret:
#   kubectl create secret generic backup-passphrase --from-file=passphrase
apiVersion: batch/v1
kind: CronJob
metadata:
  name: audit-backups
spec:
  schedule: "17 6 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      # Do not retry, because a second run would give the same verdict.
      backoffLimit: 0
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            # Only its owner can read what `veritar backup` wrote, and that is usually root. For another owner, set
            # runAsUser and fsGroup to that user and group, and add `runAsNonRoot: true`.
            runAsUser: 0
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: veritar
              # Build the image from packaging/container, and push it to your registry.
              image: registry.example.com/veritar:0.2.0
              args: [audit, /backups, --max-age, 26h, --passphrase-file, /run/secrets/veritar/passphrase]
              resources:
                requests: { cpu: "1", memory: 256Mi }
                limits: { memory: 1Gi }
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - { name: backups, mountPath: /backups, readOnly: true }
                - { name: passphrase, mountPath: /run/secrets/veritar, readOnly: true }
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: backups
                readOnly: true
            - name: passphrase
              secret:
                secretName: backup-passphrase
                defaultMode: 0400
