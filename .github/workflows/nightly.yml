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
  nightly:
    uses: ./.github/workflows/stages.yml
    with:
      selection: nightly
