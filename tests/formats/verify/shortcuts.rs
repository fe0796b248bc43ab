//! Work that is shared, deferred or skipped for speed must give the results of other programs.

use serde_json::Value;
use support::program;
use support::random::Random;
use support::shell::Shell;

fn report(shell: &Shell, arguments: &str) -> Value {
    let (_, text, _) = shell.run(&format!("veritar verify --allow-unknown --format json {arguments} 2>/dev/null"));
    serde_json::from_str::<Value>(&text).unwrap()["archives"][0].take()
}

#[test]
fn deferred_members_fail_where_gzip_does() {
    if !program("sqlite3") {
        return;
    }
    let mut random = Random::new(1);
    let mut script =
        "mkdir man; seq 300 | gzip > page; tee man/{1000..1799}.1.gz < page | tee man/{2000..2899}.1.gz > last
        sqlite3 :memory: 'CREATE TABLE t AS SELECT 1' .dump | gzip > man/1500.gz\n"
            .to_owned();
    for _ in 0..6 {
        let (name, offset) = (1000 + random.below(800), 20 + random.below(400));
        script += &format!("printf xx | dd of=man/{name}.1.gz bs=1 seek={offset} conv=notrunc status=none\n");
    }
    let shell = Shell::new(&(script + "tar --sort=name -cf a.tar man"));
    let damaged = shell.run("gzip -t man/* 2>&1 | grep -o 'man/.*gz' | sort -u").1;
    for threads in [1, 2, 5] {
        let report = report(&shell, &format!("a.tar --threads {threads}"));
        let errors = report["findings"].as_array().unwrap().iter().filter(|finding| finding["severity"] == "error");
        let text: String = errors.map(Value::to_string).collect();
        let reported = (1000..2900).map(|name| format!("man/{name}.1.gz")).filter(|name| text.contains(name));
        assert_eq!(reported.collect::<Vec<_>>(), damaged.lines().collect::<Vec<_>>());
        assert_eq!(report["databases"][0]["member"], "man/1500.gz");
    }
}

#[test]
fn a_plain_dump_has_the_content_digest_of_its_compressed_copy() {
    if !program("sqlite3") {
        return;
    }
    let shell = Shell::new("sqlite3 :memory: 'CREATE TABLE t AS SELECT 1' .dump > a.sql; gzip -k a.sql");
    let expected = report(&shell, "a.sql.gz")["content"].take();
    assert!(expected["sha256"].is_string());
    for arguments in ["a.sql", "- < a.sql", "a.sql --archive-hash none"] {
        assert_eq!(report(&shell, arguments)["content"], expected, "{arguments}");
    }
}

#[test]
fn skipped_zeros_of_zstd_are_in_the_content_and_its_checksum() {
    if !program("zstd") {
        return;
    }
    let mut random = Random::new(2);
    let mut part = || format!("seq {}; head -c {} /dev/zero;", random.below(9000), random.below(3 << 20));
    let shell = Shell::new(&format!("({}) > disk; tar -cf a.tar disk", (0..6).map(|_| part()).collect::<String>()));
    for window in [10, 17, 19] {
        shell.ok(&format!("zstd -qf --zstd=wlog={window} a.tar; veritar cat a.tar.zst disk | cmp - disk"));
    }
}
