"""Finds the checks in the sources, and puts a switch into each. It relies on the layout that rustfmt writes."""

import re
import zlib
from collections import Counter
from dataclasses import dataclass

CRATES = ["archive", "audit", "backup", "envelope", "history", "probe", "rule", "verify"]

# A condition is a check if one of the statements that it guards reports, fails, keeps an archive or gives a verdict.
EFFECT = re.compile(
    r"(?<!let )\bErr\((?!.*=>)|(?<![=!]= )&code::[A-Z]|\b(add_(fault|skipped|warning|finding|dropped)|record_error)\("
    r"|\bAnomalyKind::|\bSkippedCheck::"
    r"|\bKeepReason::|\b(Verdict|Overall|Readiness|Self)::(Fail|Inconclusive|NotReady|Undecided)\b"
)
DELETING_FILES = re.compile(
    r"backup/publish/(witness|deletion_plan|keep|retention|recheck|chains|holds|failed)"
    r"|backup/command/created|archive/unpack/paths"
)
# In those files, a guard can also leave a function or a loop, or exclude the archives that have a hold.
EARLY_EXIT = re.compile(r"\b(return|continue)\b")
NOT_HELD = re.compile(r"(!)([\w.]+\.is_held\b(?:\([^()]*\))?)")
CONDITION = re.compile(r"^( *)(?:\} else )?if ((?:.*[^{};,\n]\n(?=\1[ )\]{]))*?.*?)\s+\{\n", re.M)
LET_ELSE = re.compile(r"^( *)let ((?:.*[^{};\n]\n)*?.*?)\s+else \{", re.M)
WITNESS_CONDITION = re.compile(r"^( *)require\(candidates, (KeepReason::\w+), ((?:.|\n)*?)\)(?:\?;|\n    \})$", re.M)


@dataclass
class Check:
    path: str
    line: int
    text: str
    # Without its value, the code after `let … else` cannot run.
    can_be_switched_off: bool
    number: int

    @property
    def guards_deletion(self):
        return bool(DELETING_FILES.search(self.path))

    def __str__(self):
        return f"{self.path}:{self.line}: {self.text}"


def own_statements(source, start, indent):
    """Returns the statements of the block at `start`, without those in its nested conditions and loops."""
    lines, is_nested = [], False
    for line in source[start:].split("\n"):
        if line and not line.startswith(indent + " "):
            break
        if re.match(indent + r"    \w", line):
            is_nested = line.lstrip().startswith(("if ", "for ", "while ", "match ", "loop ")) or " else {" in line
        if not is_nested and not line.lstrip().startswith("//"):
            lines.append(line)
    return "\n".join(lines)


def is_const(source, position):
    return source[: source.rfind(" fn ", 0, position)].endswith("const")


def add_switches(path, source):
    """Returns the checks in a file, and its text with their switches. All lines keep their numbers."""
    if not re.fullmatch(rf"src/({'|'.join(CRATES)})/.*(?<!tests)\.rs", path):
        return [], source
    code = re.split(r"#\[cfg\(test\)\]\n(?:#.*\n)*mod \w+ \{", source)[0]
    checks, insertions, seen = [], [], Counter()

    def add(match, can_be_switched_off=True):
        text = " ".join(match[2].split())
        seen[text] += 1
        # The number does not depend on other code, so that a change keeps the builds and records of other files.
        number = zlib.crc32(f"{path} {text} {seen[text]}".encode())
        checks.append(Check(path, code.count("\n", 0, match.start()) + 1, text, can_be_switched_off, number))
        return number

    deletes = bool(DELETING_FILES.search(path))
    for match in CONDITION.finditer(code):
        is_whole = match[2].count("(") == match[2].count(")") and "=>" not in match[2]
        statements = own_statements(code, match.end(), match[1])
        has_effect = EFFECT.search(statements) or (deletes and EARLY_EXIT.search(statements))
        if not is_whole or not has_effect or is_const(code, match.start()):
            continue
        switch = f"veritar_core::is_on({add(match)})"
        if moving := re.fullmatch(r"let (.*@.*) = (\w+)", match[2]):
            # The pattern must not move the value unless the block runs.
            insertions.append((match.start(2), f"matches!(&{moving[2]}, {moving[1]}) && {switch} && "))
        else:
            opening, closing = ("", "") if re.search(r"\blet ", match[2]) else ("(", ")")
            insertions += [(match.start(2), opening), (match.end(2), f"{closing} && {switch}")]
    for match in LET_ELSE.finditer(code):
        end_of_line = code.index("\n", match.end())
        block = code[match.end() : end_of_line] or own_statements(code, end_of_line + 1, match[1])
        if not match[2].endswith("}") and EFFECT.search(block):
            insertions.append((match.end(), f" veritar_core::is_on({add(match, can_be_switched_off=False)});"))
    for match in NOT_HELD.finditer(code):
        insertions += [(match.start(2), "("), (match.end(2), f" && veritar_core::is_on({add(match)}))")]
    for match in WITNESS_CONDITION.finditer(code):
        insertions += [(match.start(3), f"veritar_core::demanding::<Receipt>({add(match)}, "), (match.end(3), ")")]

    for position, text in sorted(insertions, reverse=True):
        source = source[:position] + text + source[position:]
    return checks, source
