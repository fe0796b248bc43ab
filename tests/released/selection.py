"""Finds the tests of a released version that never start the program. They only test the old library.

A test can start the program only through `CARGO_BIN_EXE_veritar`, or by starting the test program again. This module
follows the names in the source from each test to those two. An ambiguous name stands for all of its definitions, and a
type stands for all of its methods, so a test in doubt is run.
"""

import collections
import re

import wording

STARTS_PROGRAM = re.compile(r"CARGO_BIN_EXE|current_exe")
# rustfmt indents everything within an item, except for closing brackets and `where`.
ITEM_START = re.compile(r"^(?!where\b)[a-z]", re.MULTILINE)
DEFINITION = re.compile(r"\b(?:const fn|fn|const|static|struct|enum|trait|type|macro_rules!) (\w+)")
OWN_IMPORT = re.compile(r"\buse (?!std::|veritar\w*::|proptest::)([^;]*);")
PATH = re.compile(r"\w+(?:::\w+)+")
TEST = re.compile(r"^#\[test\]\n(?:#.*\n)*fn (\w+)", re.MULTILINE)

# A module is known by the last part of its path.
Name = collections.namedtuple("Name", "module item")
PROGRAM = Name("", "")
# These helpers find files relative to the program, or recognise its path. Nearly every test uses them.
ONLY_USE_THE_PATH = {Name("crate", "shared_files"), Name("support", "shared_files"), Name("programs", "resolve")}


def words(text):
    return set(re.findall(r"\w+", text))


def names_in_path(path, modules):
    """Returns everything that a path or an import may name. `modules` is the path of the module that contains it."""
    parts = words(path)
    qualifiers = parts | set(modules) if "super" in parts else parts
    return {Name(module, item) for module in qualifiers for item in parts}


def references(modules, source):
    """Yields a pair of names for each use of the second by the first in one file."""
    module = modules[-1]
    code = wording.OPAQUE.sub(lambda match: " " * len(match[0]), source)
    imported = set()
    for path in OWN_IMPORT.findall(code):
        if "*" in path:
            raise ValueError(f"{'::'.join(modules)}: cannot follow `use {path}`")
        imported |= names_in_path(path, modules)
        for item, alias in re.findall(r"(\w+) as ([^\W_]\w*)", path):
            yield Name(module, alias), Name(module, item)
    yield from ((Name(module, name.item), name) for name in imported)

    starts = [match.start() for match in ITEM_START.finditer(code)]
    for start, end in zip(starts, [*starts[1:], len(code)]):
        body = code[start:end]
        header = body.partition("{")[0]
        if header.startswith("impl"):
            types = set(re.findall(r"\b[A-Z]\w+", header))
            defined = {Name(module, item) for item in types} | {name for name in imported if name.item in types}
        else:
            defined = {Name(module, item) for item in DEFINITION.findall(header)[:1]}

        # `veritar::` is the library, whereas `veritar()` starts the program. A format string can name a constant.
        items = words(body.replace("veritar::", "")) | set(re.findall(r"\{(\w+)[:}]", source[start:end]))
        used = {Name(module, item) for item in items}
        for path in PATH.findall(body):
            used |= names_in_path(path, modules)
        if STARTS_PROGRAM.search(source, start, end):
            used.add(PROGRAM)
        yield from ((user, name) for user in defined for name in used)


def sources(directory):
    """Yields the module path and the text of each file of a crate."""
    for path in directory.rglob("*.rs"):
        parts = path.relative_to(directory).with_suffix("").parts
        yield [part for part in parts if part not in ("mod", "main", "lib")], path.read_text()


def library_tests(directory):
    """Returns the full names of the tests in the directory of a test program that cannot start veritar."""
    users, tests = collections.defaultdict(set), {}
    support = directory.with_name("support")
    # The shared helpers call their own crate `crate`, and the tests call it `support`.
    for crate, place in ("crate", directory), ("crate", support), ("support", support):
        for modules, source in sources(place):
            for user, name in references([crate, *modules], source):
                if user not in ONLY_USE_THE_PATH:
                    users[name].add(user)
    for modules, source in sources(directory):
        for test in TEST.findall(source):
            tests["::".join([*modules, test])] = Name(modules[-1], test)

    reaching, pending = set(), [PROGRAM]
    while pending:
        found = users[pending.pop()] - reaching
        reaching |= found
        pending.extend(found)
    return {test for test, name in tests.items() if name not in reaching}
