# Runs each stage of .ci/run as a job of its own. A job fails if its stage could not run.
name: Stages
on:
  workflow_call:
    inputs:
      selection:
        description: The arguments of .ci/run
        type: string
        default: ""
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - id: list
        shell: bash
        # `corpora` gets no job, because its files are not in the repository.
        run: |
          stages=$(.ci/run --list ${SELECTION:+"$SELECTION"} | jq --raw-input . | jq --slurp --compact-output '. - ["corpora"]')
          echo "stages=$stages" >> "$GITHUB_OUTPUT"
        env:
          SELECTION: ${{ inputs.selection }}

  stage:
    needs: list
    name: ${{ matrix.stage }}
    strategy:
      fail-fast: false
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    # Tests start engines in network namespaces of their own.
    container:
      image: rust:1.95-bookworm
      options: --privileged
    env:
      STAGE: ${{ matrix.stage }}
      # Debian's client is linked dynamically.
      VERITAR_ALLOWED_SKIPS: static-program:docker
      # Stages that build the same share a cache.
      BUILD: >-
        ${{ startsWith(matrix.stage, 'nightly:fuzz') && 'fuzz'
        || contains(matrix.stage, 'dependencies') && 'dependencies'
        || contains(fromJSON('["lints", "documentation", "nightly:library"]'), matrix.stage) && 'checks'
        || startsWith(matrix.stage, 'nightly:') && 'nightly'
        || 'everyday' }}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      # The tests install zstd, and a cache that is saved with it is only found with it.
      - run: apt-get update -qq && apt-get install -y -qq zstd
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        # This stage builds nothing, so it ends first and would store an empty cache.
        if: matrix.stage != 'format'
        with:
          key: ${{ env.BUILD }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/*') }}
          path: |
            /usr/local/cargo/bin/cargo-nextest
            /usr/local/cargo/registry
            /usr/local/cargo/veritar-tools
            target
      # A new key in each run lets the corpus grow from night to night.
      - uses: actions/cache@0057852bfaa89a56745cba8c7296529d2fc39830 # v4.3.0
        if: env.BUILD == 'fuzz'
        with:
          key: corpus-${{ matrix.stage }}-${{ github.run_id }}
          restore-keys: corpus-${{ matrix.stage }}-
          path: fuzz/corpus
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        if: startsWith(matrix.stage, 'nightly:servers') || matrix.stage == 'nightly:kubernetes'
        with:
          init-shell: none
      # Rehearsals without root need user namespaces, which Ubuntu restricts on the runner.
      - run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 > $setting
      - run: rustup component add rustfmt clippy
      - run: .ci/run "$STAGE"
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        if: failure() && env.BUILD == 'fuzz'
        with:
          name: crashes-${{ strategy.job-index }}
          path: fuzz/artifacts
