//! Rules that are met only by name, and probes of compressed or encrypted members.

use support::programs;

use super::{assert_result, with_corpus};

#[test]
fn a_rule_warns_exactly_if_find_sees_no_content_in_either_order_of_members() {
    let shell = with_corpus(
        "mkdir -p s/{full/sub,hollow/sub,links}; echo a > s/full/sub/a; touch s/empty s/hollow/sub/empty
         ln -s full s/current; ln -s ../current/sub/a s/links/a; ln -s gone s/dangling; ln -s loop s/loop
         ln -s empty s/to-empty; ln s/empty s/hard-empty; ln s/full/sub/a s/hard
         find s | sort | tar --no-recursion -cf up.tar -T -; find s | sort -r | tar --no-recursion -cf down.tar -T -",
    );
    for path in shell.ok("find s").lines() {
        let has_content = !shell.run(&format!("find -L {path} -type f -size +0")).1.is_empty();
        shell.write("own.toml", format!("[[entry]]\npath = '{path}'").as_bytes());
        let (_, out, _) = shell.run("veritar verify up.tar down.tar --rules own.toml --format jsonl");
        assert_eq!(out.matches("\"rule/empty\"").count(), if has_content { 0 } else { 2 }, "{path}\n{out}");
    }
}

#[test]
fn one_key_accepts_an_empty_marker() {
    let shell = with_corpus("mkdir s; seq 99 > s/data; touch s/.done; tar -cf s.tar s");
    shell.write("own.toml", b"[[entry]]\npath = 's/.done'\n");
    assert!(shell.fails("veritar verify s.tar --rules own.toml", 1, &[]).contains("with-content = false"));
    for key in ["with-content = false", "kind = 'file'", "size.min = 0"] {
        shell.write("own.toml", format!("[[entry]]\npath = 's/.done'\n{key}").as_bytes());
        assert_result(&shell, "s.tar --rules own.toml", 0, &[]);
    }
}

#[test]
fn a_link_meets_a_probe_only_if_its_target_was_probed() {
    let shell = with_corpus(
        "mkdir live store; echo '{}' > store/1.json; echo notes > live/README; ln -s ../store/1.json live/a.json
         tar -cf both.tar live store; tar -cf live.tar live",
    );
    shell.write("link.toml", b"[[entry]]\npath = 'live/a.json'\nprobe = 'json'");
    shell.write("both.toml", b"[[entry]]\npath = '*/*.json'\nprobe = 'json'");
    assert_result(&shell, "live.tar --rules link.toml", 1, &["error rule/empty"]);
    assert_result(&shell, "both.tar --rules link.toml", 0, &["warning probe/not-run"]);
    assert_result(&shell, "both.tar --rules both.toml", 0, &[]);
}

#[test]
fn probes_see_through_compression_and_encryption() {
    if !programs(&["zstd", "age", "age-keygen"]) {
        return;
    }
    let shell = with_corpus(
        "age-keygen -o key 2> log; gzip -dc corpus/good/shop.sql.gz > sql-dump; gzip -dc corpus/good/shop.db.gz > sqlite
         tar -xOf corpus/good/ucp-mke-3.4.5.tar --wildcards '*/etcd.backup.db' > etcd-snapshot
         echo \"[$(seq -s, 60000)]\" > json; tar -cf archive json; echo notes > notes",
    );
    let options = "a.tar --rules own.toml --skip-content member --severity rule/not-encrypted=info";
    for probe in ["sql-dump", "sqlite", "etcd-snapshot", "json", "archive"] {
        shell.write("own.toml", format!("[[entry]]\npath = 'member'\nprobe = '{probe}'").as_bytes());
        for encoder in ["gzip", "age -e -i key", "zstd | age -e -i key"] {
            let half = format!("head -c $(($(wc -c < {probe}) / 2)) {probe}");
            for (content, code) in [(half, 1), (format!("cat {probe}"), 0)] {
                shell.ok(&format!("{content} | {encoder} > member; tar -cf a.tar notes member"));
                shell.fails(&format!("veritar verify {options} --secret-key key # {content} | {encoder}"), code, &[]);
            }
        }
        assert_result(&shell, options, 3, &["error probe/not-run"]);
    }
}

#[test]
fn the_attributes_of_macos_are_no_content() {
    let shell = with_corpus("mkdir s; echo a > notes; echo a > s/._a.csv; touch s/a.csv; tar -cf s.tar s notes");
    shell.write("own.toml", b"[[entry]]\npath = 's/*'\nwith-content = true");
    for option in ["--require '*.csv'", "--require s", "--rules own.toml"] {
        assert_result(&shell, &format!("s.tar {option}"), 1, &["error rule/missing"]);
    }
}

#[test]
fn renewed_certificates_are_compared_with_the_keys_of_their_number() {
    if !programs(&["openssl"]) {
        return;
    }
    let shell = with_corpus(
        "for n in 1 2; do openssl req -x509 -newkey ed25519 -nodes -days 900 -subj /CN=a -keyout key$n -out cert$n; done
         tar -cf good.tar key? cert?; cp key1 key2; tar -cf bad.tar key? cert?",
    );
    let rules = "entry = [{ id = 'k', path = 'key*', probe = 'private-key' }, { id = 'c', path = 'cert*', probe = 'certificate' }]
                 pair = [{ key = 'k', certificate = 'c' }]";
    shell.write("own.toml", rules.as_bytes());
    assert_result(&shell, "good.tar --rules own.toml", 0, &[]);
    assert_result(&shell, "bad.tar --rules own.toml", 1, &["error certificate/key-mismatch"]);
}
