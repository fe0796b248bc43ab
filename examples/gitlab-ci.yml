# Save this file as .gitlab-ci.yml, and add a schedule under Build > Pipeline schedules.
# Store the passphrase in a protected CI/CD variable of the type File, named BACKUP_PASSPHRASE.
verify-backups:
  tags: [backups]
  rules:
    - if: $CI_PIPELINE_SOURCE == "schedule"
  script:
    - veritar verify /backups --passphrase-file "$BACKUP_PASSPHRASE" --report junit=veritar.xml
  artifacts:
    when: always
    reports:
      junit: veritar.xml
