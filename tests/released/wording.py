"""Patches the tests of a released version so that they tolerate reworded messages. `wording.rs` has an example.

The patch only inserts text within lines, because `intended` lists the line numbers at which tests fail.
"""

import hashlib
import pathlib
import re

MODULE = pathlib.Path(__file__).with_suffix(".rs")

# Rust code in which brackets, commas and operators are not part of an expression's structure.
OPAQUE = re.compile(
    r"""
      //[^\n]*                            # a comment
    | \bb?r(\#*)".*?"\1                   # a raw string
    | "(?:[^"\\]|\\.)*"                   # a string
    | '(?:[^'\\]|\\.[^']*)'               # a character
    | ::<[\w\s,<>&:]*>                    # generic arguments
    """,
    re.VERBOSE | re.DOTALL,
)
ASSERTION = re.compile(r"\b(assert|assert_eq)!\(")
SEARCH = re.compile(r"\.(contains|starts_with|ends_with|matches)\(\s*")
# The arguments that may be text: a string literal, a `format!` or a variable.
NEEDLE = re.compile(r'[&*]*(?:r?#*".*|format!.*|[A-Za-z_][\w.]*)', re.DOTALL)


def version():
    """Returns a value that changes whenever the patch does."""
    return hashlib.sha256(pathlib.Path(__file__).read_bytes() + MODULE.read_bytes()).hexdigest()


def patch(crate_root):
    """Patches the freshly extracted crate whose `main.rs` or `lib.rs` this is."""
    directory = crate_root.parent
    (directory / MODULE.name).unlink(missing_ok=True)
    for path in directory.rglob("*.rs"):
        path.write_text(patch_assertions(path.read_text()))

    declaration = "#[macro_use] #[allow(warnings)] mod wording; "
    crate_root.write_text(re.sub(r"(?m)^(?=(pub )?mod )", declaration, crate_root.read_text(), count=1))
    (directory / MODULE.name).write_text(MODULE.read_text())


def patch_assertions(source):
    # The same text at the same offsets, but without anything that could be mistaken for structure.
    code = OPAQUE.sub(lambda match: "_" * len(match[0]), source)
    insertions = []
    for assertion in ASSERTION.finditer(code):
        start, end = split(code, assertion.end(), ",")[0]
        if assertion[1] == "assert":
            insertions += patch_condition(source, code, start, end)
        else:
            insertions += patch_compared_value(source, code, start, end)

    if not insertions:
        return source
    for offset, text in sorted(insertions, reverse=True):
        source = source[:offset] + text + source[offset:]
    # The import goes at the end, where it moves no line.
    return source + "use crate::wording::Haystack as _;\n"


def patch_condition(source, code, start, end):
    """Yields the insertions for `assert!`. Each operand of `&&` is forgiven separately, so the others still run."""
    is_conjunction = len(split(code, start, "||", end)) == 1 and not re.match(r"\s*(if|match)\b", code[start:end])
    for start, end in split(code, start, "&&", end) if is_conjunction else [(start, end)]:
        if searches := patch_searches(source, code, start, end):
            yield from [(start, " or_reworded!("), *searches, (end, ")")]


def patch_compared_value(source, code, start, end):
    """Returns the insertions for the first argument of `assert_eq!`."""
    # If several fields of a tuple search for something, a missing phrase could excuse the wrong field.
    if opening := re.match(r"\s*[(\[]", code[start:end]):
        fields = split(code, start + opening.end(), ",")
        if sum(bool(SEARCH.search(code, *field)) for field in fields) > 1:
            return []
    return patch_searches(source, code, start, end)


def patch_searches(source, code, start, end):
    """Returns the insertions that report the searches in a range to `wording.rs`, as pairs of offset and text."""
    insertions = []
    for search in SEARCH.finditer(code, start, end):
        needle_start, needle_end = split(code, search.end(), ",")[0]
        if NEEDLE.fullmatch(source, needle_start, needle_end):
            insertions += [
                (search.start(), f'.haystack("{search[1]}")'),
                (needle_start, "crate::wording::needle("),
                (needle_end, ")"),
            ]
    return insertions


def split(code, start, separator, end=None):
    """Returns the ranges between separators outside of brackets, up to `end` or the enclosing closing bracket."""
    ranges, depth, offset = [], 0, start
    while offset != end and (depth > 0 or code[offset] not in ")]}"):
        if code[offset] in "([{":
            depth += 1
        elif code[offset] in ")]}":
            depth -= 1
        elif depth == 0 and code.startswith(separator, offset):
            ranges.append((start, offset))
            start = offset + len(separator)
        offset += 1
    return [*ranges, (start, offset)]
