# Include this file, and extend `.veritar` in a job. docs/automation.md shows how.
#
# BACKUP_PATH        the archive or directory to verify
# BACKUP_MAX_AGE     the age that the newest backup of each series may have, or `none` [default: 26h]
# BACKUP_OPTIONS     further options of `veritar verify`, separated by spaces and without quotes
# BACKUP_PASSPHRASE  a protected CI/CD variable of the type File, if the archives are encrypted
# BACKUP_RELEASE_URL the HTTPS location of veritar's release files, unless the runner or the image has the program
.veritar:
  script:
    - |
      if [ -n "${BACKUP_RELEASE_URL:-}" ]; then
        export PATH="$PWD/.veritar:$PATH"
        echo "$BACKUP_RELEASE_URL" | grep -Eq '^(https://|file://|http://127\.0\.0\.1:[0-9]+/)' ||
          { echo "BACKUP_RELEASE_URL must begin with https://" >&2; exit 2; }
        curl --fail --silent --show-error --location --proto-redir =https --create-dirs \
          --output .veritar/install.sh "${BACKUP_RELEASE_URL%/}/install.sh"
        sh .veritar/install.sh "$BACKUP_RELEASE_URL" --to "$PWD/.veritar"
      fi
    - |
      if [ -n "${BACKUP_PASSPHRASE:-}" ] && [ ! -f "$BACKUP_PASSPHRASE" ]; then
        echo "give the variable BACKUP_PASSPHRASE the type File" >&2
        exit 2
      fi
    # Patterns in the options are meant for veritar, not for the shell.
    - set -f -- --max-age "${BACKUP_MAX_AGE:-26h}"
    - if [ "$2" = none ]; then set --; fi
    - >-
      VERITAR_FORMAT=${VERITAR_FORMAT:-short} veritar verify "${BACKUP_PATH:?}" "$@" --report junit=veritar.xml
      ${BACKUP_PASSPHRASE:+--passphrase-file "$BACKUP_PASSPHRASE"} ${BACKUP_OPTIONS:-}
  artifacts:
    when: always
    reports:
      junit: veritar.xml
