# Save this file as .github/workflows/backups.yml.
# Store the passphrase in a repository secret named BACKUP_PASSPHRASE.
name: Backups
on:
  schedule:
    - cron: "17 6 * * *"
  workflow_dispatch:
permissions:
  # A private repository needs `actions: read` to upload the findings.
  actions: read
  contents: read
  security-events: write
jobs:
  verify:
    runs-on: [self-hosted, backups]
    steps:
      - name: Verify all backups
        env:
          BACKUP_PASSPHRASE: ${{ secrets.BACKUP_PASSPHRASE }}
          VERITAR_PASSPHRASE_COMMAND: printenv BACKUP_PASSPHRASE
        run: veritar verify /backups --format github --report sarif=veritar.sarif
      - name: Show the findings under Security
        if: always()
        uses: github/codeql-action/upload-sarif@v4
        with:
          sarif_file: veritar.sarif
