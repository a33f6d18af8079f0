"""Pins what the users' manual shows: ``python -m tests.stored.manual > manual.txt``.

Each line has an owner, such as a command, a class or an object in JSON, and then its members. A
name counts as shown if each of its words occurs in the manual's code, and a parameter if that code
also calls its function. So the pin errs on the side of keeping a name.
"""

import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import chdir
from itertools import groupby

from tests.sources import ROOT
from tests.stored.contract import Name, listed_names, other_names
from tests.stored.outputs import CALLS, COMMANDS, fields
from tests.stored.releases import RELEASES, STORED
from tests.unit.cli.conftest import environment

PAGES = ("README.md", "docs/guides/*.md", "docs/reference/*.md", "docs/fields/*.md")
OUTPUT = "output of "
"""Begins the owner of the fields that a command prints, or that a call returns."""


def pinned() -> set[Name]:
    """The names of the last release."""
    lines = (STORED / RELEASES[-1] / "manual.txt").read_text("utf-8").splitlines()
    lists = (line.rsplit(": ", 1) for line in lines)
    return {Name(owner, member) for owner, members in lists for member in members.split()}


def _words(text: str) -> list[str]:
    return re.findall(r"[A-Za-z_]\w*", text)


def _shown_names() -> Iterator[Name]:
    manual = "\n".join(page.read_text("utf-8") for pages in PAGES for page in ROOT.glob(pages))
    code = " ".join(re.findall(r"^```.*?^```|`[^`\n]+`", manual, re.DOTALL | re.MULTILINE))
    shown = set(_words(code))
    yield from listed_names()
    for name in other_names():
        _kind, *words = _words(str(name))
        is_parameter = name.owner.endswith("()")
        if shown.issuperset(words) and (not is_parameter or f"{words[-2]}(" in code):
            yield name
    for command in (*COMMANDS, *CALLS):
        with tempfile.TemporaryDirectory() as folder, chdir(folder):
            found = fields(_in_subprocess, command)
        yield from (Name(OUTPUT + command, it) for it in found if shown.issuperset(_words(it)))


def _in_subprocess(*arguments: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "chainsim", *arguments]
    return subprocess.run(command, env=environment(), capture_output=True, text=True, check=False)


if __name__ == "__main__":
    for owner, names in groupby(sorted(set(_shown_names())), lambda name: name.owner):
        print(f"{owner}:", *(name.member for name in names))
