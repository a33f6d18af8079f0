"""Parses the repository's Markdown pages and runs their examples.

- A ``console`` block holds commands (``$ chainsim …``), each followed by all that it prints. They
  run in order, in one new folder per page.
- A ``toml`` block that begins with ``schema`` is a whole scenario: it is saved as NAME.toml in that
  folder before the first command.
- An ``sh`` block holds commands that are only parsed: names, arguments and options must exist. An
  indented line continues the one above it.
- Between ``<!-- generated: NAME -->`` and ``<!-- end -->`` stands what ``GENERATED`` makes.

Wall-clock times, and how the program was called, are all that may differ.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from scenarios import loader
from scenarios.schema import Scenario

ROOT = Path(__file__).parents[2]
FOLDERS = ("chainsim", "consensus", "docs", "nodes", "scenarios", "tests", "tools")
PATTERNS = ("*.md", *(f"{folder}/**/*.md" for folder in FOLDERS))
PAGES = tuple(sorted(page for pattern in PATTERNS for page in ROOT.glob(pattern)))

FENCE = re.compile(r"^```(\w+)\n(.*?)^```$", re.MULTILINE | re.DOTALL)
SECTION = re.compile(r"(<!-- generated: ([\w-]+) -->\n)(.*?)(<!-- end -->)", re.DOTALL)
PROGRESS = re.compile(
    r"^(?:.* simulated, height |seed \d+: \S+=|\d+ of \d+ runs$|At this speed, ).*\n", re.MULTILINE
)
WALL = re.compile(r"^ *(.* simulated in )\d+\.\d s", re.MULTILINE)
"""Matches the wall time, and the indentation of its centred line, which depends on it."""
LONG_CALL = ".venv/bin/python -m chainsim "

MAKE = {"make run": "chainsim run sovereign-day"}
"""The command behind each make target; a test compares it with the Makefile."""


class Block(NamedTuple):
    """A fenced code block with its offsets in the page."""

    language: str
    text: str
    start: int
    end: int


class Step(NamedTuple):
    """A command of a ``console`` block with its documented output."""

    command: str
    output: str


@cache
def library() -> tuple[Scenario, ...]:
    """Loads all shipped scenarios."""
    return tuple(map(loader.load, loader.shipped()))


def blocks(page: str) -> Iterator[Block]:
    """All fenced blocks with a language, in order."""
    for match in FENCE.finditer(page):
        yield Block(match[1], match[2], match.start(2), match.end(2))


def steps(block: str) -> list[Step]:
    """The commands of a ``console`` block."""
    parts = re.split(r"^\$ (.*)\n", block, flags=re.MULTILINE)
    assert not parts[0].strip(), "a console block begins with $ and a command"
    return [Step(*pair) for pair in zip(parts[1::2], parts[2::2], strict=True)]


def listed(block: str) -> list[str]:
    """The commands of an ``sh`` block, without their comments."""
    lines = re.sub(r"\n +", " ", block).splitlines()
    return [line.split("  #")[0].strip() for line in lines]


def comparable(output: str) -> str:
    """Normalises output by removing wall times and the program's path."""
    output = WALL.sub(r"\1… s", output.replace(LONG_CALL, "chainsim "))
    return "\n".join(line.rstrip() for line in output.strip("\n").splitlines())


class Session:
    """Runs a page's commands in an empty folder, with ``chainsim`` on the PATH."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        bin_ = folder / ".bin"
        bin_.mkdir()
        shim = bin_ / "chainsim"
        program = "import sys; sys.argv[0] = 'chainsim'; from chainsim.cli import main; main()"
        shim.write_text(f'#!/bin/sh\nexec "{sys.executable}" -c "{program}" "$@"\n')
        shim.chmod(0o755)
        self.environment = {
            "PATH": f"{bin_}{os.pathsep}{os.environ['PATH']}",
            "PYTHONPATH": str(ROOT),
            "HOME": str(folder),
            "COLUMNS": "80",
            "TERM": "dumb",
            "LC_ALL": "C.UTF-8",
        }

    def save_scenarios(self, page: str) -> None:
        """Writes each complete scenario on the page to NAME.toml."""
        for block in blocks(page):
            if block.language == "toml" and block.text.startswith("schema"):
                name = tomllib.loads(block.text)["name"]
                (self.folder / f"{name}.toml").write_text(block.text, encoding="utf-8")

    def run(self, command: str) -> str:
        """Runs a command or make target and returns its output as a page shows it."""
        target = command.partition(" | ")[0]
        if target in MAKE:
            output = self.shell("cat" + command.removeprefix(target), _output_of(target))
        else:
            output = self.shell(command)
        lines = (line.rstrip() for line in output.strip("\n").splitlines())
        text = "".join(f"{line}\n" for line in lines)
        return text.replace(" chainsim replay ", f" {LONG_CALL}replay ") if target in MAKE else text

    def shell(self, command: str, stdin: str = "") -> str:
        """Runs a shell command and returns stdout and stderr without progress lines."""
        done = subprocess.run(
            ["sh", "-c", command],
            cwd=self.folder,
            env=self.environment,
            input=stdin.encode(),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )
        return PROGRESS.sub("", done.stdout.decode())


@cache
def _output_of(target: str) -> str:
    """Runs a make target's command in a temporary folder and caches the output."""
    with TemporaryDirectory() as folder:
        return Session(Path(folder)).shell(MAKE[target])


def replayed(page: str, folder: Path, skipped: tuple[str, ...] = ()) -> str:
    """Returns the page with the current output of each ``console`` command, except those that
    contain one of ``skipped``."""
    session = Session(folder)
    session.save_scenarios(page)
    result, done = "", 0
    for block in blocks(page):
        if block.language != "console":
            continue
        text = ""
        for step in steps(block.text):
            is_skipped = any(words in step.command for words in skipped)
            now = step.output if is_skipped else session.run(step.command)
            same = comparable(now) == comparable(step.output)
            text += f"$ {step.command}\n" + (step.output if same else now)
        result += page[done : block.start] + text
        done = block.end
    return result + page[done:]
