//! Tests that the graph resolves references in the same way as the programs that restore the archive.

use super::*;

/// Builds a graph and lists its broken references. Each line describes one member, and `-` stands for no value:
/// - `D name [size]` defines a name.
/// - `L name scope` links a name into a scope.
/// - `R parent name severity [size]` refers to a name.
/// - `S scope name severity` refers to a name from a scope.
/// - `T scope name severity` is like `S`, but the name must also be complete.
/// - `A parent name severity` refers to one of several alternatives.
/// - `O parent name severity` refers to an optional name.
///
/// Names with a parent or a scope must be linked.
fn problems(lines: &[&str]) -> Vec<String> {
    let mut graph = ReferenceGraph::new(&Limits::default());
    for (index, line) in lines.iter().enumerate() {
        let words: Vec<&str> = line.split(' ').collect();
        let path = format!("member-{index}");
        let size = |at: usize| words.get(at).map(|size| size.parse().unwrap());
        if words[0] == "D" {
            let definition = Definition { name: words[1].to_owned(), size: size(2), ..Definition::default() };
            graph.define(&definition, false);
        } else if words[0] == "L" {
            let scope = Some(words[2].to_owned());
            graph.define(&Definition { name: words[1].to_owned(), scope, ..Definition::default() }, false);
        } else {
            let severity = match words[3] {
                "-" => None,
                "info" => Some(Severity::Info),
                "warning" => Some(Severity::Warning),
                _ => Some(Severity::Error),
            };
            let from = (words[1] != "-").then(|| words[1].to_owned());
            let (scope, parent) = if matches!(words[0], "S" | "T") { (from, None) } else { (None, from) };
            let must_be_linked = scope.is_some() || parent.is_some();
            let reference = Reference {
                role: "layer".into(),
                name: words[2].to_owned(),
                size: size(4),
                severity,
                parent,
                scope,
                must_be_linked,
                need: match words[0] {
                    "A" => Need::Alternative,
                    "O" => Need::Optional,
                    _ => Need::Required,
                },
                must_be_complete: words[0] == "T",
                ..Reference::default()
            };
            graph.refer(path.as_bytes(), &reference);
        }
    }
    let broken = graph.finish(usize::MAX).unwrap();
    broken
        .iter()
        .map(|broken| format!("{:?} {:?} {}", broken.problem, broken.severity, broken.fault().message))
        .collect()
}

#[test]
fn needed_names_must_be_defined() {
    assert_eq!(problems(&["R - m -", "R m c - 3", "D c 3", "D m"]), [""; 0]);
    let missing = problems(&["R - m -", "R m c - 3", "D m", "R - c -"]);
    assert_eq!(missing, ["Missing None layer not found: c (2 references)"]);
    let size = problems(&["R - m -", "D m 4", "R m c - 3", "D c 4"]);
    assert_eq!(size, ["Size { expected: 3, actual: 4 } None layer size mismatch: c has 4 bytes, expected 3"]);
}

#[test]
fn references_from_unneeded_names_may_be_broken() {
    assert_eq!(problems(&["D m", "R m c -", "R x m -", "D x"]), [""; 0]);
    // A cycle that nothing else refers to is not needed.
    assert_eq!(problems(&["D a", "D b", "R a b -", "R b a -", "R a c -"]), [""; 0]);
    assert_eq!(problems(&["D a", "D b", "R a b -", "R b a -", "R a c -", "R - b -"]).len(), 1);
}

#[test]
fn severity_is_limited_by_the_parent() {
    let index = ["R - i -", "D i", "R i m warning", "D m", "R m c -"];
    assert_eq!(problems(&index), ["Missing Some(Warning) layer not found: c"]);
    let also_direct = [&index[..], &["R - m -"]].concat();
    assert_eq!(problems(&also_direct), ["Missing None layer not found: c"]);
    assert_eq!(problems(&["R - m info", "D m", "R m c error"]), ["Missing Some(Info) layer not found: c"]);
}

#[test]
fn names_must_be_linked_in_each_scope_that_needs_them() {
    let team = ["S team m -", "D m", "L m team", "R m c -", "D c", "L c team"];
    assert_eq!(problems(&team), [""; 0]);
    // A second scope links m, but not c, which m needs.
    let other = [&team[..], &["S other m -", "L m other"]].concat();
    assert_eq!(problems(&other), ["Unlinked { scope: \"other\" } None layer not linked in other: c"]);
    assert_eq!(problems(&[&other[..], &["L c other"]].concat()), [""; 0]);
    // A missing name is reported once for all scopes. Without a scope nothing must be linked.
    let missing: Vec<&str> = other.iter().copied().filter(|line| *line != "D c").collect();
    assert_eq!(problems(&missing), ["Missing None layer not found: c"]);
    assert_eq!(problems(&["R - m -", "D m", "R m c -", "D c"]), [""; 0]);
    let index = ["S team i -", "D i", "L i team", "R i m warning", "D m", "R m c -", "D c", "L c team"];
    assert_eq!(problems(&index), ["Unlinked { scope: \"team\" } Some(Warning) layer not linked in team: m"]);
}

#[test]
fn one_alternative_must_be_complete() {
    // An index with two images and an attestation; both images have a layer of their own, and share another.
    let lines = [
        "T team i -",
        "D i",
        "L i team",
        "A i m warning",
        "A i n warning",
        "O i o warning",
        "D m",
        "L m team",
        "D n",
        "L n team",
        "D o",
        "L o team",
        "R m a -",
        "R n b -",
        "R m c -",
        "R n c -",
        "D a",
        "L a team",
        "D b",
        "L b team",
        "D c",
        "L c team",
    ];
    let without = |names: &[&str]| {
        let is_kept = |line: &&str| !names.iter().any(|name| line.starts_with(&format!("D {name}")));
        let found = problems(&lines.into_iter().filter(is_kept).collect::<Vec<_>>());
        let incomplete = found.iter().filter(|problem| problem.starts_with("Incomplete None layer")).count();
        (found.len() - incomplete, incomplete)
    };
    assert_eq!(without(&[]), (0, 0));
    // A missing image may never have been copied, but an image that is present needs its layers.
    for (name, incomplete) in [("m", 0), ("n", 0), ("o", 0), ("a", 1), ("b", 1)] {
        assert_eq!(without(&[name]), (1, incomplete), "{name}");
    }
    assert_eq!(without(&["c"]), (1, 1));
    for both in [["a", "b"], ["m", "b"], ["m", "n"]] {
        assert_eq!(without(&both), (2, 1), "{both:?}");
    }
    // The index is the only alternative of another one.
    let nested = ["T team x -", "D x", "L x team", "A x i warning"];
    let inner = lines[1..].iter().copied().filter(|line| *line != "D c");
    let found = problems(&nested.into_iter().chain(inner).collect::<Vec<_>>());
    assert_eq!(
        found,
        ["Incomplete None layer is incomplete: x", "Missing Some(Warning) layer not found: c (2 references)"]
    );
}

/// Older increments are deleted one by one, so gaps between them are normal.
#[test]
fn increments_need_the_previous_one_after_the_latest_full_backup() {
    let missing = |full: &[u64]| {
        let mut graph = ReferenceGraph::new(&Limits::default());
        for (first, last) in [(4_u64, 6_u64), (7, 8), (10, 12)] {
            let (previous, name) = ((first - 1).to_string(), last.to_string());
            graph.refer(b"", &Reference { name: previous, needed_after: Some(first), ..Reference::default() });
            graph.define(&Definition { name, ..Definition::default() }, false);
        }
        for last in full {
            let definition = Definition { name: last.to_string(), full_up_to: Some(*last), ..Definition::default() };
            graph.define(&definition, false);
        }
        graph.finish(9).unwrap().into_iter().map(|broken| broken.name).collect::<Vec<_>>()
    };
    assert_eq!(missing(&[]), ["3", "9"]);
    assert_eq!(missing(&[3]), ["9"]);
    assert_eq!(missing(&[1, 9]), [""; 0]);
    assert_eq!(missing(&[11]), [""; 0]);
}

#[test]
fn order_does_not_matter() {
    let lines = ["R - m -", "D m", "R m a -", "R m b - 3", "D b 2", "R - q warning"];
    let sorted = |lines: &[&str]| {
        let mut problems = problems(lines);
        problems.sort();
        problems
    };
    let mut rotated = lines.to_vec();
    for _ in 0..lines.len() {
        rotated.rotate_left(1);
        assert_eq!(sorted(&rotated), sorted(&lines));
    }
    assert_eq!(sorted(&lines).len(), 3);
}

/// The limit `references` is meant to bound memory: 60,000 images with 25 items each must fit into 100 MB.
#[test]
fn items_take_little_memory() {
    let mut graph = ReferenceGraph::new(&Limits::default());
    let digest = |kind: &str, number: u32| blake3::hash(format!("{kind} {number}").as_bytes()).to_hex().to_string();
    for image in 0..1_000 {
        let manifest = digest("manifest", image);
        let path = format!("docker/registry/v2/blobs/sha256/{}/{manifest}/data", &manifest[..2]);
        graph.define(&Definition { name: manifest.clone(), ..Definition::default() }, false);
        for layer in 0..8 {
            let name = digest("layer", image * 8 + layer);
            graph.define(&Definition { name: name.clone(), ..Definition::default() }, false);
            let scope = Some("library/app".to_owned());
            graph.define(&Definition { name: name.clone(), scope, ..Definition::default() }, false);
            let parent = Some(manifest.clone());
            graph.refer(path.as_bytes(), &Reference { name, parent, ..Reference::default() });
        }
    }
    // Lengths are counted instead of capacities, because untouched pages of a vector take no memory.
    let held = graph.names.len() * size_of::<Name>()
        + graph.edges.len() * size_of::<Edge>()
        + graph.links.len() * size_of::<u64>()
        + graph.name_ids.held_bytes()
        + graph.texts.held_bytes();
    let per_item = u64::try_from(held).unwrap() / graph.kept;
    assert!(graph.kept >= 25_000 && per_item <= 66, "{} items, {per_item} bytes each", graph.kept);
}

#[test]
fn nothing_is_missing_past_the_limit() {
    let limits = Limits::default().adjusted(|limits| limits.references = 2);
    let mut graph = ReferenceGraph::new(&limits);
    graph.refer(b"a", &Reference { name: "b".to_owned(), ..Reference::default() });
    graph.define(&Definition { name: "b".to_owned(), ..Definition::default() }, false);
    graph.define(&Definition { name: "d".to_owned(), ..Definition::default() }, false);
    assert_eq!(graph.finish(1).unwrap_err().code.id, "limit/reached");
    // 400 references fit, but not the 40,000 steps to follow them.
    let limits = Limits::default().adjusted(|limits| limits.references = 1_000);
    let mut graph = ReferenceGraph::new(&limits);
    for number in 0..200 {
        let (name, scope) = ("m".to_owned(), Some(format!("scope-{number}")));
        graph.refer(b"a", &Reference { name, scope, ..Reference::default() });
        let (name, parent) = (format!("c-{number}"), Some("m".to_owned()));
        graph.refer(b"a", &Reference { name, parent, ..Reference::default() });
    }
    assert!(!graph.is_limit_reached);
    assert_eq!(graph.finish(1).unwrap_err().code.id, "limit/reached");
}

#[test]
fn an_unread_member_leaves_the_references_undecided() {
    let mut graph = ReferenceGraph::new(&Limits::default());
    graph.add_unread_member();
    assert_eq!(graph.finish(1).unwrap_err().code, &code::LIMIT_REACHED);
}
