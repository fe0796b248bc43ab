//! Restores chains that GNU tar has written, and compares the result with the original directory.

use support::by_tier;
use support::random::Random;
use support::shell::Shell;

const TREE: &str = "mkdir -p s/{a,b,c}/{a,b}; for file in s/{,a/,b/,c/}{,a/,b/}{x,y}; do echo $file > $file; done";
const LIST: &str = r"list() { cd $1; find . -printf '%p %y %m %l %Ts\n' | sort; }";

fn random_change(random: &mut Random) -> String {
    let directories = ["a", "b", "c", "d", "a/a", "a/b", "b/a", "c/d"];
    let [one, other] = [(); 2].map(|()| format!("s/{}", directories[random.below(directories.len())]));
    match random.below(9) {
        0 => format!("echo {} >> {one}/x", random.below(999)),
        1 => format!("rm {one}/y"),
        // The directories stay elsewhere, because tar takes a reused inode for a renamed directory.
        2 => format!("find {one} ! -type d -delete; mv {one} $(mktemp -dp .)"),
        3 | 4 => format!("test ! -e {other} && mv {one} {other}"),
        5 => "mv -T s/a t && mv -T s/b s/a && mv -T t s/b".to_owned(),
        6 => format!("ln {one}/x {other}/hard; ln -s x {one}/soft"),
        7 => format!("rm {one}/x && mkdir {one}/x && echo new > {one}/x/z"),
        _ => format!("mkdir {one}; chmod 750 {one}; echo new > {one}/y"),
    }
}

#[test]
fn a_chain_gives_the_last_state() {
    for seed in 0..by_tier(12, 300) {
        let mut random = Random::new(seed);
        let format = ["gnu", "pax"][random.below(2)];
        let (source, root) = [("s", "out/s"), ("-C s .", "out")][random.below(2)];
        let mut script = TREE.to_owned();
        for level in 0..4 {
            for _ in 0..3 {
                script += &format!("\n({}) 2>/dev/null || true", random_change(&mut random));
            }
            script += &format!("\nsleep 0.02; tar -H {format} -g state -czf {level}.tgz {source}; sleep 0.02");
        }
        let shell = Shell::new(&script);
        let (exit, report, _) = shell.run("veritar extract 0.tgz --increments [123].tgz --to out");
        let compare = format!("{LIST}; diff -r --no-dereference s {root}; diff <(list s) <(list {root})");
        if exit != 0 || shell.run(&compare).0 != 0 {
            // GNU tar records some renames wrongly, and then cannot restore them either.
            let by_tar = shell
                .run(&format!("rm -rf out; mkdir out; for file in ?.tgz; do tar -Gxf $file -C out; done; {compare}"));
            assert!(report.contains("extract/chain-") && by_tar.0 != 0, "seed {seed}: {report}\n{script}");
        }
    }
}

#[test]
fn gaps_and_a_wrong_order_are_reported() {
    let shell = Shell::new(&format!(
        "{TREE}; for n in 0 1 2; do touch s/$n; touch -d 203$n-01-01 s; sleep 0.02; tar -g state -cf $n.tar s; sleep 0.02; done"
    ));
    for chain in ["0.tar --increments 2.tar", "1.tar --increments 2.tar"] {
        let report = shell.fails(&format!("veritar extract {chain} --to out"), 1, &[]);
        assert!(report.contains("extract/chain-gap"), "{report}");
        shell.ok(&format!("test ! -e out; {} || test $? = 1; rm out/s/2; rm -r out", report.lines().last().unwrap()));
    }
    assert!(shell.ok("veritar extract 0.tar --increments 2.tar 1.tar --to out").contains("extract/chain-doubtful"));
    shell.ok("veritar extract 0.tar s/a --increments 2.tar --to part; diff -r s/a part/s/a");
}
