# Commands for developers. `.ci/run` has the list of checks.

# the checks that decide whether a change lands, or only these stages
ci *stages:
    .ci/run {{stages}}

# every case of the tests, real engines, fuzzing and benchmarks; installs programs as root
nightly:
    .ci/run nightly

# format and lint
check:
    .ci/run format lints

# all everyday tests
test:
    cargo test --locked

# find the checks that can be switched off without a failing test; needs root
[positional-arguments]
checks *options:
    tests/checks/run "$@"

# only the invariants of ARCHITECTURE.md
tidy:
    cargo test --locked --test tidy

# build the documentation; warnings are errors
doc:
    .ci/run documentation

# check licences, sources and advisories of dependencies, after a change of Cargo.lock
deny:
    .ci/deny

# benchmarks of veritar's stages
bench:
    cargo bench --locked --bench whole --bench frames

# check that the data of earlier versions can still be used
stored:
    .ci/run stored

# compare with tar, bsdtar and gpg; benches/README.md lists the rows
peers *rows:
    cargo bench --locked --bench peers -- {{rows}}

# count instructions per byte and per entry with valgrind
costs:
    cargo bench --locked --bench costs

# run each fuzz target for this many seconds
fuzz seconds="60":
    fuzz/run {{seconds}}

# write the corpus and the generated pages of docs/
write:
    VERITAR_WRITE_CORPUS=1 cargo test --test formats corpus_matches_the_generator
    VERITAR_WRITE_DOCS=1 cargo test --test tidy page_is_up_to_date
    VERITAR_WRITE_DOCS=1 cargo test --test audit readiness

# ask the other programs, and record their answers in tests/evidence/ and tests/data/recorded/; needs all of them, and root
record:
    VERITAR_NIGHTLY=1 VERITAR_WRITE_DOCS=1 cargo test --test formats --test probes -- \
        --include-ignored damage_matrix gallery recorded_answers

# show the book in a browser
book:
    mdbook serve docs --open

# make the README's picture of the HTML report, with a debug build or with this program; needs chromium
picture program="":
    {{ if program == "" { "cargo build --locked" } else { "" } }}
    docs/images/report.sh "{{ if program == "" { "${CARGO_TARGET_DIR:-target}/debug/veritar" } else { program } }}"

# The program for packages and releases runs on every Linux with glibc 2.17 (2012) or later. zig has the headers for it.
linux := arch() + "-unknown-linux-gnu"

# build a deb and an rpm package in target/debian and target/generate-rpm, and one with the debug symbols of both
package:
    #!/usr/bin/env bash
    set -euo pipefail
    command -v cargo-zigbuild > /dev/null || cargo install --locked cargo-zigbuild
    command -v cargo-deb > /dev/null || cargo install --locked cargo-deb
    command -v cargo-generate-rpm > /dev/null || cargo install --locked cargo-generate-rpm
    cargo zigbuild --locked --profile symbols --target {{linux}}.2.17
    program=target/{{linux}}/symbols/veritar
    rm -rf target/package
    mkdir -p target/package/{man,bash,zsh,fish}
    packaging/licences.py > target/package/LICENSE-THIRD-PARTY
    $program man --to target/package/man
    $program completions bash > target/package/bash/veritar
    $program completions zsh > target/package/zsh/_veritar
    $program completions fish > target/package/fish/veritar.fish
    mkdir -p target/generate-rpm
    cargo deb --package veritar --no-build --target {{linux}} --profile symbols --dbgsym --output target/debian/
    # cargo-generate-rpm packs the program as it is.
    strip $program
    # Its default compression, zstd, needs rpm 4.14.
    cargo generate-rpm --payload-compress gzip --target {{linux}} --profile symbols --output target/generate-rpm/

# build everything that a release has, in target/release-files: packages, the program alone, its components, and checksums
release: package
    #!/usr/bin/env bash
    set -euo pipefail
    command -v cargo-cyclonedx > /dev/null || cargo install --locked cargo-cyclonedx
    files=target/release-files
    rm -rf $files && mkdir -p $files
    cp target/debian/*.deb target/debian/*.ddeb target/generate-rpm/*.rpm $files
    packaging/archive.sh target/{{linux}}/symbols/veritar {{linux}} target/package/LICENSE-THIRD-PARTY $files
    cargo cyclonedx --format json --override-filename veritar.cdx
    mv veritar.cdx.json $files/veritar-{{linux}}.cdx.json
    rm -f fuzz/veritar.cdx.json src/*/veritar.cdx.json
    cd $files && sha256sum -- * > SHA256SUMS
    ../{{linux}}/symbols/veritar verify --rules none veritar-{{linux}}.tar.gz

# build the container images, with podman or docker
image:
    $(command -v podman || command -v docker) build --file packaging/container/Containerfile --tag veritar:0.2.0 .
    $(command -v podman || command -v docker) build --file packaging/container/Containerfile --target tools --tag veritar:0.2.0-tools .
