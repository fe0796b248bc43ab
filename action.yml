name: Verify backups with veritar
description: Checks that backups are intact, recent and complete
inputs:
  path:
    description: The archives or directories to verify, one on each line and without wildcards
    required: true
  max-age:
    description: The age that the newest backup of each series may have, or `none`
    default: 26h
  require:
    description: Patterns that must each match a file with content, one on each line
  rules:
    description: A rule set or rule file
  allow-unknown:
    description: Whether intact archives pass if no rules match them
    default: "false"
  passphrase:
    description: The passphrase of the archives, from a secret
  release-url:
    description: The location of the release files. The default is the release whose tag is the version of this action.
  sha256:
    description: The expected SHA-256 of the release archive
runs:
  using: composite
  steps:
    - name: Install veritar
      shell: bash
      env:
        RELEASE_URL: ${{ inputs.release-url }}
        SHA256: ${{ inputs.sha256 }}
        REPOSITORY: ${{ github.action_repository }}
        TAG: ${{ github.action_ref }}
      run: |
        if [[ -z $RELEASE_URL && $TAG != v* ]]; then
          echo "::error::Set release-url, or use this action by the tag of a release."
          exit 2
        fi
        url=${RELEASE_URL:-$GITHUB_SERVER_URL/$REPOSITORY/releases/download/$TAG}
        directory=$RUNNER_TEMP/veritar-bin
        PATH=$directory:$PATH sh "$GITHUB_ACTION_PATH/packaging/install.sh" "$url" --to "$directory" ${SHA256:+--sha256 "$SHA256"}
        echo "$directory" >> "$GITHUB_PATH"
    - name: Verify the backups
      shell: bash
      env:
        PATHS: ${{ inputs.path }}
        MAX_AGE: ${{ inputs.max-age }}
        REQUIRE: ${{ inputs.require }}
        RULES: ${{ inputs.rules }}
        ALLOW_UNKNOWN: ${{ inputs.allow-unknown }}
        BACKUP_PASSPHRASE: ${{ inputs.passphrase }}
      run: |
        arguments=(--format github)
        [[ $MAX_AGE == none ]] || arguments+=("--max-age=${MAX_AGE:-26h}")
        [[ -z $RULES ]] || arguments+=("--rules=$RULES")
        [[ $ALLOW_UNKNOWN != [Tt]rue ]] || arguments+=(--allow-unknown)
        [[ -z $BACKUP_PASSPHRASE ]] || arguments+=(--passphrase-command 'printenv BACKUP_PASSPHRASE')
        while read -r line; do [[ -z $line ]] || arguments+=("--require=$line"); done <<< "$REQUIRE"
        arguments+=(--)
        while read -r line; do [[ -z $line ]] || arguments+=("$line"); done <<< "$PATHS"
        veritar verify "${arguments[@]}"
