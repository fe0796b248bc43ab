# Save this file as .github/workflows/backups.yml.
# Store the passphrase in a repository secret named BACKUP_PASSPHRASE.
name: Backups
on:
  schedule:
    - cron: "17 6 * * *"
  workflow_dispatch:
permissions: {}
jobs:
  audit:
    runs-on: [self-hosted, backups]
    steps:
      - name: Audit all backups
        env:
          BACKUP_PASSPHRASE: ${{ secrets.BACKUP_PASSPHRASE }}
          VERITAR_PASSPHRASE_COMMAND: printenv BACKUP_PASSPHRASE
        run: veritar audit /backups --max-age 26h --format github
