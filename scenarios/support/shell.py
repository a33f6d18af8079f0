"""Quotes and splits command lines in the syntax of the user's shell.

chainsim needs this for the commands that it prints for the user to copy, and to parse the option
``--exec``, whose value is the command line of another program.

Windows has two shells, cmd and PowerShell. Words in double quotes suit both. Where no spelling
does, as for an environment variable, the command is written for the shell that started chainsim.
"""

import glob
import os
import re
import shlex
import sys
from collections.abc import Iterable
from typing import Final, Literal

_PLAIN_WORD: Final = re.compile(r"[\w+=:./\\-]+")
"""Matches a word that needs no quotes on Windows. PowerShell interprets ``@`` and commas."""
_WINDOWS_WORD: Final = re.compile(r"""'((?:[^']|'')*)'(?!\S)|((?:"[^"]*"|[^\s"])+)|(")""")
"""Matches a word in single quotes, any other word, or a double quote that is never closed."""
_DOUBLE_QUOTED: Final = re.compile(r'"((?:[^"]|"")*)"')


def dialect() -> Literal["posix", "cmd", "powershell"]:
    """The user's shell. On Windows this is a guess: cmd exports PROMPT, and PowerShell doesn't."""
    if sys.platform == "win32":
        return "cmd" if "PROMPT" in os.environ else "powershell"
    else:
        return "posix"


def quote(word: str) -> str:
    """Quote a word, if necessary, so that it reaches a program as one argument."""
    if dialect() == "posix":
        return shlex.quote(word)
    if _PLAIN_WORD.fullmatch(word):
        return word
    if dialect() == "powershell" and re.search('[$`"]', word):
        return _powershell_literal(word)
    # The C runtime halves the backslashes before a double quote.
    escaped = re.sub(r'(\\+)(?="|$)', r"\1\1", word).replace('"', '""')
    return f'"{escaped}"'


def quote_path(path: str) -> str:
    """Quote a path with forward slashes, so that a stored command suits every system."""
    return quote(path.replace(os.sep, "/"))


def _powershell_literal(text: str) -> str:
    return "'" + text.replace("'", "''") + "'"


def join(words: Iterable[str]) -> str:
    """Quote each word, and separate them by spaces."""
    return " ".join(map(quote, words))


def program(path: str) -> str:
    """Quote a command's first word. Without ``&``, PowerShell would take it for a mere string."""
    word = quote(path)
    return f"& {word}" if word != path and dialect() == "powershell" else word


def assignment(variable: str, value: str) -> str:
    """The prefix that sets an environment variable for a command. On Windows, it stays set."""
    if dialect() == "cmd":
        return f'set "{variable}={value}" && '
    if dialect() == "powershell":
        return f"$env:{variable}={_powershell_literal(value)}; "
    return f"{variable}={quote(value)} "


def comment(text: str) -> str:
    """A remark that may follow a command on its line."""
    return f"  & rem {text}" if dialect() == "cmd" else f"  # {text}"


def split(command: str) -> list[str]:
    """Split a command into words. Raises ``ValueError`` if a quotation is not closed.

    On Windows, backslashes and the apostrophes inside a word are ordinary characters of a path.
    Single quotes may enclose a whole word, because PowerShell 5 drops inner double quotes.
    """
    if dialect() == "posix":
        return shlex.split(command)
    words = []
    for literal, word, unclosed in _WINDOWS_WORD.findall(command):
        if unclosed:
            raise ValueError("No closing quotation")
        if literal:
            words.append(literal.replace("''", "'"))
        else:
            words.append(_DOUBLE_QUOTED.sub(lambda part: part[1].replace('""', '"'), word))
    return words


def expand_patterns(arguments: Iterable[str]) -> list[str]:
    """Replace each argument that has ``*`` or ``?`` by the paths that it matches, if there are any.
    A POSIX shell has done so already; those of Windows leave it to the program."""
    expanded = []
    for argument in arguments:
        paths = []
        if dialect() != "posix" and re.search("[*?]", argument):
            pattern = argument.replace("[", "[[]")  # brackets are no wildcards on Windows
            paths = glob.glob(pattern)  # noqa: PTH207 - Path.glob takes no absolute pattern
        expanded += sorted(path.replace(os.sep, "/") for path in paths) or [argument]
    return expanded
