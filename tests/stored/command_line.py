"""Lists the commands and options of a version, and finds those that a later version refuses."""

import re
import subprocess

from launch import run


def options(program):
    """Returns the commands, options and values in the completions for bash, such as `veritar list --format csv`."""
    found, command, option = set(), "", ""
    for line in run(program, "completions", "bash")[1].splitlines():
        if match := re.fullmatch(r" {8}(veritar\S*)\)", line):
            command, option = match[1].replace("__subcmd", "").replace("__", " "), ""
        elif match := re.fullmatch(r" {16}(\S+)\)", line):
            option = "" if match[1] == "*" else f" {match[1]}"
        elif match := re.search(r'(?:opts=|compgen -W )"([^"$]*)"', line):
            # Skip placeholders such as <PATH>, which scripts do not depend on.
            found.update(f"{command}{option} {word}" for word in match[1].split() if word[0] not in "<[")
        elif option and "COMPREPLY=(" in line:
            found.add(f"{command}{option} VALUE")
    return found


def refused_options(program, old):
    """Yields the commands, options and values in `old` that the program refuses. `old` comes from `options`.

    Completions omit hidden options and aliases, so the program is asked about everything that they no longer list.
    """
    new = options(program)
    for line in sorted(old - new):
        parent, _, word = line.rpartition(" ")
        is_option = word.startswith("-")
        if is_option and listed_values(old, line):
            is_accepted = accepts(program, f"{line} VALUE")
        elif not is_option and listed_values(new, parent) - {"VALUE"}:
            # Some values, such as the names of rule sets, are only checked when the command runs. If any value gets
            # past the parser, the completions are the only evidence.
            is_accepted = accepts(program, line) and not accepts(program, f"{parent} no-such-value")
        else:
            is_accepted = accepts(program, line)
        if not is_accepted:
            yield line


def listed_values(completions, parent):
    """Returns the values or subcommands that the completions list after a command or an option."""
    pairs = (line.rpartition(" ") for line in completions)
    return {word for before, _, word in pairs if before == parent and not word.startswith("-")}


def accepts(program, line):
    """Returns whether the program can parse a line from `options`. The command itself is not run."""
    # With `=`, a flag refuses the value instead of leaving it to a positional argument.
    # The completions do not tell a hyphen in the name of a command from a space.
    line = line.replace("ucp api", "ucp-api").replace("unlock swarm", "unlock-swarm")
    arguments = re.sub(r"( -\S+) ", r"\1=", line).split()[1:]
    if "help" not in arguments:
        arguments.append("--help")
    code, output = run(program, *arguments, stderr=subprocess.STDOUT)
    # An option that complains about the placeholder exists and takes a value.
    return code == 0 or "invalid value 'VALUE'" in output
