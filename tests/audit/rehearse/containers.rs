//! Rehearsals in real containers. Their image is empty, and they see this machine's programs.

use support::engine::Engine;
use support::launch::veritar_path;
use support::shell::Shell;
use support::{has_root, programs};

use super::{as_dump, can_restore_dumps};

#[test]
#[ignore = "nightly: starts a Docker engine"]
fn dumps_are_rehearsed_in_a_container_with_default_settings() {
    if !has_root() || !can_restore_dumps() || !programs(&["dockerd", "mariadb-install-db"]) {
        return;
    }
    let root = tempfile::tempdir().unwrap();
    let engine = Engine::start(root.path()).expect("dockerd does not start");
    let shell = Shell::new("mkdir -m 777 b");
    let table = "CREATE TABLE t (a int);\nINSERT INTO t VALUES (1);";
    shell.write("b/postgres.sql", as_dump(&format!("{table}\n\\! touch /b/written")).as_bytes());
    shell.write("b/maria.sql", format!("-- MariaDB dump 10.19\n{table}\n-- Dump completed\n").as_bytes());

    let out = shell.ok(&format!(
        r#"export DOCKER_HOST={host}
        mkdir -p image/etc image/var; mkdir -m 1777 image/var/tmp; cp -r /etc/passwd /etc/group /etc/alternatives image/etc
        for name in bin sbin lib lib64; do ln -s usr/$name image/$name; done
        tar -cC image . | docker import - empty > log; tar -cf files.tar -C image etc/group; chmod a+r b/*
        rehearse() {{
            code=0; docker run --rm -v {program_path}:/veritar:ro -v $PWD/b:/b -v $PWD/files.tar:/files.tar $1 empty \
                /veritar rehearse $2 > report || code=$?
            cat report >&2; echo $code $(grep -oe 'not isolated' -e --disposable-container report | sort -u)
        }}
        rehearse '-v /usr:/usr:ro' /b
        rehearse '-v /usr:/usr:ro' '/b --disposable-container'
        rehearse '-v /usr:/usr:ro --user 65534 --cap-drop ALL' '/b --disposable-container'
        grep -q 'not isolated: files' report || test ! -e b/written
        rehearse '-v /usr:/usr:ro --cap-add SYS_ADMIN --security-opt no-new-privileges' /b
        rehearse '-v /usr/lib:/usr/lib:ro -v /usr/lib64:/usr/lib64:ro' /files.tar"#,
host = engine.host(), program_path = veritar_path()));
    assert_eq!(out, "3 --disposable-container\n0 not isolated\n0 not isolated\n0\n0\n");
}
