"""Checks the outputs in the current directory with parsers that are not veritar's.

The file `name` has the awkward text. `out/NUMBER.FORMAT` and `out/NUMBER.errors` have the output of a command, and
`out/NUMBER.command` has that command. Prints one line for each problem.
"""

import base64
import csv
import html.parser
import io
import json
import pathlib
import re
import shlex
import subprocess
import tomllib
import urllib.parse
from xml.etree import ElementTree

import yaml

NAME = pathlib.Path("name").read_text()
COMMAND = re.compile(r"^\s*::|##(vso)?\[", re.MULTILINE)

# The first two must stay unchanged, and the others have no escape for a bracket.
MAY_HAVE_COMMANDS = {"content", "sha256sum", "prometheus", "yaml"}
FOR_PEOPLE = {"text", "short", "errors", "content"}


def strings_in(value):
    if isinstance(value, dict):
        value = [*value, *value.values()]
    if isinstance(value, list):
        return [text for item in value for text in strings_in(item)]
    return [value] if isinstance(value, str) else []


def unescaped(text):
    """Reverses the escapes of a name in a message, and the octal ones in a recorded command."""
    letters = {"n": "\n", "t": "\t", "\\": "\\"}

    def character(found):
        return letters.get(found[1]) or chr(int(found[1][1:], 16) if found[1][0] == "x" else int(found[1], 8))

    return re.sub(r"\\(x..|[0-7]{3}|[nt\\])", character, text)


class EmbeddedJson(html.parser.HTMLParser):
    def __init__(self, page):
        super().__init__()
        self.is_json, self.strings = False, []
        self.feed(page)

    def handle_starttag(self, tag, attributes):
        self.is_json = ("type", "application/json") in attributes

    def handle_data(self, data):
        if self.is_json and data.strip():
            self.strings += strings_in(json.loads(data))


def from_xml(text):
    return [value for node in ElementTree.fromstring(text).iter() for value in [*node.attrib.values(), node.text or ""]]


def from_mtree(text):
    return [re.sub(rb"\\([0-7]{3})", lambda found: bytes([int(found[1], 8)]), text.encode()).decode()]


def from_sha256sum(text):
    return [line.removeprefix("\\")[66:] for line in text.split("\n")]


def from_prometheus(text):
    subprocess.run(["promtool", "check", "metrics"], input=text.encode(), check=True)
    values = re.findall(r'="((?:[^"\\]|\\.)*)"', text)
    return [re.sub(r"\\(.)", lambda found: "\n" if found[1] == "n" else found[1], value) for value in values]


def from_github(text):
    commands = [re.fullmatch(r"::(?:error|warning|notice) [^:]*::(.*)", line) for line in text.split("\n")[:-1]]
    return [urllib.parse.unquote(command[1]) for command in commands]


def from_script(text):
    definitions = text.split("\nset -e")[0]
    printing = """docker() { printf '%s\\0' "$@"; }; merge"""
    words = subprocess.run(["bash", "-c", f"{definitions}\n{printing}"], capture_output=True, check=True).stdout
    return words.decode().split("\0")


def from_intoto(text):
    return strings_in(json.loads(base64.b64decode(json.loads(text)["payload"])))


PARSERS = {
    "json": lambda text: strings_in(json.loads(text)),
    "sarif": lambda text: strings_in(json.loads(text)),
    "jsonl": lambda text: strings_in([json.loads(line) for line in text.split("\n")[:-1]]),
    "intoto": from_intoto,
    "html": lambda text: EmbeddedJson(text).strings,
    "junit": from_xml,
    "github": from_github,
    "prometheus": from_prometheus,
    "csv": lambda text: [field for row in csv.reader(io.StringIO(text)) for field in row],
    "bodyfile": lambda text: [urllib.parse.unquote(line.split("|")[1]) for line in text.split("\n")[:-1]],
    "mtree": from_mtree,
    "names": lambda text: text.split("\n"),
    "sha256sum": from_sha256sum,
    "toml": lambda text: strings_in(tomllib.loads(text)),
    "yaml": lambda text: [word.replace("$$", "$") for word in strings_in(list(yaml.safe_load_all(text)))],
    "script": from_script,
}


def problem_in(kind, text):
    logged = re.sub(r"^::(error|warning|notice) ", "", text, flags=re.MULTILINE) if kind == "github" else text
    if kind not in MAY_HAVE_COMMANDS and (found := COMMAND.search(logged)):
        return f"a command for the CI system: {logged[found.start() :][:60]!r}"
    if kind == "content" and NAME not in text:
        return "the content has changed"
    if kind in FOR_PEOPLE:
        return "a control character" if kind != "content" and "\x1b" in text else None
    if not any(NAME in string or NAME in unescaped(string) for string in PARSERS[kind](text)):
        return f"the name does not come back from {text[:300]!r}"
    return None


for path in sorted(pathlib.Path("out").iterdir()):
    if path.suffix != ".command" and (problem := problem_in(path.suffix[1:], path.read_bytes().decode())):
        print(f"{shlex.quote(path.with_suffix('.command').read_text())} as {path.suffix[1:]}: {problem}")
