name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
concurrency:
  group: release
jobs:
  # The release stays a draft until a person publishes it.
  draft:
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes-file CHANGELOG.md packaging/install.sh packaging/gitlab/veritar.yml
        env:
          GH_TOKEN: ${{ github.token }}

  linux:
    needs: draft
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: pip install --break-system-packages ziglang
      - run: rustup default 1.95
      - run: cargo install --locked just
      - run: just release
      - run: gh release upload "$GITHUB_REF_NAME" --clobber target/release-files/*-*
        env:
          GH_TOKEN: ${{ github.token }}

  macos:
    needs: draft
    runs-on: macos-15
    timeout-minutes: 120
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: rustup default 1.95
      - run: cargo build --locked --profile dist
      - run: packaging/licences.py > target/licences
      - run: packaging/archive.sh target/dist/veritar aarch64-apple-darwin target/licences target/release-files
      - run: target/dist/veritar extract target/release-files/*.tar.gz --to target/extracted
      - run: target/extracted/veritar/veritar verify corpus/kept/ucp-mke-3.4.5.tar.gpg --passphrase-command 'cat corpus/passphrase'
      - run: gh release upload "$GITHUB_REF_NAME" --clobber target/release-files/*-*
        env:
          GH_TOKEN: ${{ github.token }}

  images:
    needs: linux
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with:
          persist-credentials: false
      - run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          docker build --file packaging/container/Containerfile --tag "$image-$(uname -m)" .
          docker build --file packaging/container/Containerfile --target tools --tag "$image-tools-$(uname -m)" .
          docker push --all-tags "${image%:*}"
        env:
          GH_TOKEN: ${{ github.token }}

  finish:
    # The build for macOS is waited for, but the release for Linux does not depend on its success.
    needs: [linux, macos, images]
    if: ${{ !cancelled() && needs.images.result == 'success' }}
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      packages: write
    env:
      GH_REPO: ${{ github.repository }}
      GH_TOKEN: ${{ github.token }}
    steps:
      - name: List the checksums of all platforms
        run: |
          gh release download "$GITHUB_REF_NAME"
          sha256sum install.sh veritar* > SHA256SUMS
          gh release upload "$GITHUB_REF_NAME" --clobber SHA256SUMS
      - name: Join the images of both processors
        run: |
          echo "$GH_TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          image=ghcr.io/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}
          for name in "$image" "$image-tools"; do
            docker buildx imagetools create --tag "$name" "$name-x86_64" "$name-aarch64"
          done
