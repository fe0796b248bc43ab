//! The install script, the GitHub action and the GitLab template, with a release on a loopback server.

use support::shell::Shell;
use support::{programs, python_modules, root};

/// Serves a release at `$url`. Its program is a script that starts the one under test, which is slow to compress.
const RELEASE: &str = r#"
    printf '#!/bin/sh\nexec "%s" "$@"\n' "$(command -v veritar)" > program
    files=site/team/veritar/releases/download/v1
    "$root/packaging/archive.sh" program "$(uname -m)-unknown-linux-gnu" "$root/LICENSE-MIT" $files
    (cd $files; sha256sum * > SHA256SUMS)
    touch port; python3 -u -m http.server --bind 127.0.0.1 --directory site 0 > port 2> requests &
    trap "kill $!" EXIT
    until grep -q port port; do kill -0 $!; sleep 0.1; done
    export no_proxy=127.0.0.1 GITHUB_SERVER_URL=http://127.0.0.1:$(sed 's/.* port \([0-9]*\).*/\1/' port)
    url=$GITHUB_SERVER_URL/${files#site/}
    seq 99 > data; tar -czf 'a b.tgz' data; tar -czf old-2021-01-01.tgz --mtime 2021-01-01 data
    code() { "$@" >&2 && printf 0 || printf $?; }
    # tar accepts zeros after an archive, so only the checksum can reveal this change.
    change_download() { truncate -s +1 $files/*.tar.gz; }
"#;

fn exit_codes(script: &str) -> String {
    Shell::new("").ok(&format!("root='{}'{RELEASE}{script}", root().display()))
}

#[test]
fn only_an_unchanged_download_is_installed() {
    if !programs(&["awk", "curl", "python3"]) {
        return;
    }
    let codes = exit_codes(
        r#"
        test $(tar -tf $files/*.tar.gz | cut -d/ -f1 | sort -u) = veritar
        pinned=$(sha256sum $files/*.tar.gz | cut -c1-64)
        code sh $files/install.sh $url --to 'my bin' --sha256 $pinned; code 'my bin/veritar' verify --require data 'a b.tgz'
        echo earlier > 'my bin/veritar'; change_download; code sh $files/install.sh $url --to 'my bin'
        (cd $files; sha256sum *.gz > SHA256SUMS); code sh $files/install.sh $url --to 'my bin' --sha256 $pinned
        test "$(ls -A 'my bin') $(cat 'my bin/veritar')" = 'veritar earlier'"#,
    );
    assert_eq!(codes, "0011");
}

#[test]
fn the_action_and_the_template_install_and_verify() {
    if !programs(&["awk", "curl"]) || !python_modules(&["yaml"]) {
        return;
    }
    let codes = exit_codes(
        r#"
        steps() { python3 "$root/tests/cli/project/installation/steps.py" "$@"; }
        github() { steps "$root/action.yml" github.action_repository=team/veritar github.action_ref=v1 "path=$1" require=$2; }
        gitlab() { steps $files/veritar.yml BACKUP_RELEASE_URL=$url "BACKUP_PATH=$1" "BACKUP_OPTIONS=--require $2"; }
        for job in github gitlab; do code $job 'a b.tgz' data; code $job 'a b.tgz' other; code $job old-* data; echo; done
        change_download; code github 'a b.tgz' data; code gitlab 'a b.tgz' data"#,
    );
    assert_eq!(codes, "011\n011\n11");
}
