"""Parses the repository's Markdown pages and runs their examples.

- A ``console`` block holds commands (``$ chainsim …``), each followed by what it prints on a
  terminal of 80 columns. They run in order, in one new folder per page. A line ``...`` stands for
  lines that the page leaves out.
- A ``toml`` block that begins with ``schema`` or ``parties`` is a whole scenario. It is saved in
  that folder before the first command, under its ``name``, or else as the file that the page has
  last mentioned. One that begins with ``# Add to NAME.toml`` is appended to that file, for the
  commands below it. So is a ``python`` block with that or ``# Save as NAME.py``.
- An ``sh`` or ``bash`` block holds commands that are only parsed: names, arguments and options
  must exist, also inside loops and lists.
- In all these blocks, a command ends where a shell would end it.
- Between ``<!-- generated: NAME -->`` and ``<!-- end -->`` stands what ``GENERATED`` makes.

Wall-clock times are all that may differ. Most of a short command's time goes to imports, so below
full size such commands run in a fork of the test's process; ``test_readme.py`` starts real ones.
"""

import os
import re
import shlex
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from difflib import SequenceMatcher
from pathlib import Path
from typing import NamedTuple

from chainsim.cli import main
from chainsim.runs.paired_runs.child_processes import Children
from tests.cases import sized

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
ADDITION = re.compile(r"# (?:Save as|Add to) (\S+\.(?:toml|py))\n")
WHOLE_SCENARIO = ("schema", "parties")
GAP = "...\n"
COMMAND = re.compile(
    r"""
    (?P<words>(?:
        \\.                   # an escaped character, which may be a line break
      | '[^']*'
      | "(?:\\.|[^"\\])*"
      | (?:&&|\|)[ ]*\n       # an operator that still needs its right side
      | (?<=\S)\#             # inside a word, this sign begins no comment
      | [^\\'"\#\n]
    )*)
    (?:(?<!\S)\#[^\n]*)?\n
    """,
    re.VERBOSE | re.DOTALL,
)
OPTION = re.compile(r" *--?[a-z]")
WORD = re.compile(r"""\d?[<>]+&?|[;&|()]|(?:\\.|'[^']*'|"(?:\\.|[^"\\])*"|[^\s;&|()<>])+""")
"""Matches a redirection, a separator of commands, or a word with its quotes."""
KEYWORDS = ("do", "while", "until", "if", "then", "else")
FORKABLE = re.compile(
    r"""chainsim (export|new|run|seats|show|validate|verify) ([\w @./:=,-]|'[^']*'|"[\w =]*")+"""
)
"""Matches a short command for which a shell would only split words and remove quotes."""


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


def blocks(page: str) -> Iterator[Block]:
    """All fenced blocks with a language, in order."""
    for match in FENCE.finditer(page):
        yield Block(match[1], match[2], match.start(2), match.end(2))


def first_command(text: str) -> re.Match[str]:
    """Matches the lines that a shell would read as the first command of ``text``."""
    command = COMMAND.match(text)
    assert command, f"a quote is not closed, or the last line is continued: {text}"
    rest = text[command.end() :]
    assert not OPTION.match(rest), f"a backslash is missing at the end of: {command[0]}"
    return command


def steps(block: str) -> list[Step]:
    """The commands of a ``console`` block, as they are typed."""
    before, *parts = re.split(r"^\$ ", block, flags=re.MULTILINE)
    assert not before.strip(), "a console block begins with $ and a command"
    result = []
    for part in parts:
        command = first_command(part)
        result.append(Step(command[0].removesuffix("\n"), part[command.end() :]))
    return result


def listed(block: str) -> list[str]:
    """The commands of an ``sh`` or ``bash`` block, without comments and escaped line breaks."""
    commands = []
    indents = [0]  # of the block, and of the body of each open loop
    while block:
        indent = len(block) - len(block.lstrip(" "))
        if commands and commands[-1].endswith("; do"):
            indents.append(indent)
        elif re.match(r" *done\b", block):
            indents.pop()
        assert indent <= indents[-1], f"a backslash is missing before: {block}"
        command = first_command(block)
        # Between single quotes, a shell keeps the backslash and the line break.
        joined = re.sub(r"('[^']*')|\\\n", r"\1", command["words"])
        commands.append(joined.strip())
        block = block[command.end() :]
    return commands


def simple_commands(line: str) -> list[list[str]]:
    """The words of each command in a list, pipeline or loop, without redirections."""
    commands: list[list[str]] = [[]]
    words = iter(WORD.findall(line))
    for word in words:
        if word in ";&|()":
            commands.append([])
        elif re.match(r"\d?[<>]", word):
            next(words)  # the file
        elif commands[-1] or word not in KEYWORDS:
            commands[-1] += shlex.split(word)
    return [command for command in commands if command]


def comparable(output: str) -> str:
    """Normalises output by removing wall times."""
    output = WALL.sub(r"\1… s", output)
    return "\n".join(line.rstrip() for line in output.strip("\n").splitlines())


def excerpt(output: str, shown: str) -> str:
    """Cuts ``output`` down to the passages that a page has ``shown`` between its gaps.

    A passage keeps its number of lines, and is taken from where the output resembles it most. So
    the result equals ``shown`` only if the output has each passage, in order.
    """
    first, *others = re.split(f"^{re.escape(GAP)}", shown, flags=re.MULTILINE)
    if not others:
        return output
    lines, done = output.splitlines(keepends=True), first.count("\n")
    passages = ["".join(lines[:done])]
    for passage in others[:-1]:
        length = passage.count("\n")
        windows = ["".join(lines[at : at + length]) for at in range(done, len(lines))] or [""]
        scores = [SequenceMatcher(None, passage.split(), text.split()).ratio() for text in windows]
        best = scores.index(max(scores))
        passages.append(windows[best])
        done += best + length
    last = lines[max(done, len(lines) - others[-1].count("\n")) :]
    return GAP.join([*passages, "".join(last)])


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
            if block.language == "toml" and block.text.startswith(WHOLE_SCENARIO):
                mentioned = re.findall(r"`([\w-]+)\.toml`", page[: block.start])
                name = tomllib.loads(block.text).get("name") or mentioned[-1]
                (self.folder / f"{name}.toml").write_text(block.text, encoding="utf-8")

    def run(self, command: str) -> str:
        """Runs a command and returns its output as a page shows it."""
        # The page's own modules, and the workers of --vary, need a process as a user starts it.
        needs_process = any(self.folder.glob("*.py")) or "--vary" in command
        if FORKABLE.fullmatch(command) and not sized(needs_process, True):
            output = self._forked(shlex.split(command))
        else:
            output = self.shell(command)
        lines = (line.rstrip() for line in output.strip("\n").splitlines())
        return "".join(f"{line}\n" for line in lines)

    def shell(self, command: str) -> str:
        """Runs a shell command on a terminal, and returns its output without progress lines."""
        screen, terminal = os.openpty()
        with subprocess.Popen(
            ["sh", "-c", command],
            cwd=self.folder,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=terminal,
            stderr=terminal,
        ):
            os.close(terminal)
            return _read_to_the_end(screen)

    def _forked(self, words: list[str]) -> str:
        """Like ``shell``, for a call of chainsim in a copy of this process."""
        screen, terminal = os.openpty()

        def command() -> None:
            os.chdir(self.folder)
            os.environ.clear()
            os.environ.update(self.environment)
            sys.argv = words
            sys.stdout = sys.stderr = os.fdopen(terminal, "w", buffering=1, encoding="utf-8")
            main(words[1:])

        children = Children()
        children.fork(command)
        os.close(terminal)
        try:
            return _read_to_the_end(screen)
        finally:
            children.end_all()


def _read_to_the_end(screen: int) -> str:
    """Closes a terminal once its programs have ended; returns its text without progress lines."""
    output = b""
    # Linux reports the end of a terminal's output as an error.
    with suppress(OSError), os.fdopen(screen, "rb", buffering=0) as reader:
        while chunk := reader.read(65536):
            output += chunk
    return PROGRESS.sub("", output.decode().replace("\r\n", "\n"))


def replayed(page: str, folder: Path, skipped: tuple[str, ...] = ()) -> str:
    """Returns the page with the current output of each ``console`` command, except those that
    contain one of ``skipped``."""
    session = Session(folder)
    session.save_scenarios(page)
    result, done = "", 0
    for block in blocks(page):
        if addition := ADDITION.match(block.text):
            with (folder / addition[1]).open("a", encoding="utf-8") as scenario:
                scenario.write(block.text)
        if block.language != "console":
            continue
        text = ""
        for step in steps(block.text):
            is_skipped = any(words in step.command for words in skipped)
            now = step.output if is_skipped else excerpt(session.run(step.command), step.output)
            same = comparable(now) == comparable(step.output)
            text += f"$ {step.command}\n" + (step.output if same else now)
        result += page[done : block.start] + text
        done = block.end
    return result + page[done:]


def shell_lines(page: Path) -> list[str]:
    """Returns the commands of a page's ``sh``, ``bash`` and ``console`` blocks."""
    lines = []
    for block in blocks(page.read_text("utf-8")):
        if block.language in ("sh", "bash"):
            lines += listed(block.text)
        elif block.language == "console":
            for step in steps(block.text):
                lines += listed(f"{step.command}\n")
    return [line for line in lines if line]


def rows(page: str, heading: str) -> list[str]:
    """First cells of the table under ``heading``, without backticks."""
    section = (ROOT / page).read_text("utf-8").split(f"{heading}\n", 1)[1].split("\n#", 1)[0]
    cells = re.findall(r"^\| ([^|]+?) \|", section, re.MULTILINE)
    return [cell.strip("`") for cell in cells[1:] if not cell.startswith("---")]


def patterns(text: str) -> list[str]:
    """Convert documented output to glob patterns, in which "…" matches any text."""
    return ["*" + line.replace("[", "[[]").replace("…", "*") for line in text.splitlines()]


def save_files(page: str, folder: Path) -> None:
    """Writes all blocks that begin with ``# Save as`` or ``# Add to`` to their files."""
    for block in blocks(page):
        if addition := ADDITION.match(block.text):
            with (folder / addition[1]).open("a", encoding="utf-8") as file:
                file.write(block.text)
