name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: nightly
jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: rust:1.95-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
          # `just released` builds earlier commits.
          fetch-depth: 0
      - run: rustup component add rustfmt clippy
      - run: cargo install --locked just
      - run: just nightly
