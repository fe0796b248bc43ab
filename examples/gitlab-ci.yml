# Save this file as .gitlab-ci.yml, and add a schedule under Build > Pipeline schedules.
# Store the passphrase in a protected CI/CD variable of the type File, named BACKUP_PASSPHRASE.
audit-backups:
  tags: [backups]
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    # This keeps the passphrase out of the log if the variable has the wrong type.
    - veritar audit /backups --max-age 26h --passphrase-command 'cat "$BACKUP_PASSPHRASE" 2>/dev/null' --no-steps --format short --report junit=veritar.xml
  artifacts:
    when: always
    reports:
      junit: veritar.xml
