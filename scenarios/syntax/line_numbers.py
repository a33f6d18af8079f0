"""Finds the line of a TOML text that states a value, given its path, such as ``faults[0].at``.

``tomllib`` forgets where values came from. Lines are needed only for error messages, so a scan of
the text is enough: it follows table headers, and keys that begin a line or stand in an inline
table, and steps over strings, comments and brackets.
"""

import re
from typing import Final

_HEADER: Final = re.compile(r"^\s*(\[\[?)\s*([^\[\]]+?)\s*\]\]?\s*(?:#.*)?$")
_TOKEN: Final = re.compile(
    r'(?P<string>"""(?:[^\\]|\\.)*?"""|\'\'\'.*?\'\'\'|"(?:[^"\\\n]|\\.)*"|\'[^\'\n]*\')'
    r"|(?P<comment>#[^\n]*)"
    r"|(?P<newline>\n)"
    r"|(?P<mark>[\[\]{},=])"
    r"|(?P<word>[^\s\[\]{},=#\"']+)",
    re.DOTALL,
)


class _Scan:
    """One pass over a document; ``lines`` maps paths to line numbers."""

    def __init__(self) -> None:
        self.lines: dict[str, int] = {}
        self._counts: dict[str, int] = {}
        """Path of an array of tables -> the index of its latest ``[[header]]``."""
        self._prefix = ""
        """The path of the table that the last header opened."""
        self._stack: list[list[str | int]] = []
        """The open brackets, as [path, index of the current item]; -1 marks an inline table."""
        self._key = ""
        """The text since the last separator, which is a key if "=" follows."""
        self._path = ""
        """The path of the value that is being read."""

    def note(self, path: str, line: int) -> None:
        self.lines.setdefault(path, line)

    def header(self, array: bool, dotted: str, line: int) -> None:
        """Consume a ``[table]`` header or, with ``array``, an ``[[array]]`` header."""
        parts = [part.strip().strip("\"'") for part in dotted.split(".")]
        path = ""
        for position, part in enumerate(parts):
            path = f"{path}.{part}" if path else part
            last = position == len(parts) - 1
            if last and array:
                self._counts[path] = self._counts.get(path, -1) + 1
                self.note(path, line)
            elif not last:
                self.note(path, line)
            if path in self._counts:
                path = f"{path}[{self._counts[path]}]"
        self._prefix = path
        self.note(path, line)

    def mark(self, mark: str, line: int) -> None:
        """Consume a bracket, a brace, a comma or an equals sign."""
        if mark == "=":
            base = str(self._stack[-1][0]) if self._stack else self._prefix
            keys = [part.strip("\"'") for part in self._key.split(".")]
            self._path = base
            for key in keys:
                self._path = f"{self._path}.{key}" if self._path else key
                self.note(self._path, line)
            self._key = ""
        elif mark in "[{":
            if self._stack and self._stack[-1][1] != -1:
                self._path = self._record_array_item(line)
            self._stack.append([self._path, 0 if mark == "[" else -1])
        elif mark in "]}" and self._stack:
            self._stack.pop()
            self._key = ""
        elif mark == "," and self._stack:
            index = self._stack[-1][1]
            if isinstance(index, int) and index >= 0:
                self._stack[-1][1] = index + 1
            self._key = ""

    def _record_array_item(self, line: int) -> str:
        """Note the line of the current item of the innermost array, and return its path."""
        base, index = self._stack[-1]
        path = f"{base}[{index}]"
        self.note(path, line)
        return path

    def word(self, text: str, line: int) -> None:
        """Consume a string or bare word, which is part of a key or an array item."""
        self._key += text
        if self._stack and self._stack[-1][1] != -1:
            self._record_array_item(line)

    @property
    def inside(self) -> bool:
        return bool(self._stack)

    def end_of_line(self) -> None:
        if not self._stack:
            self._key = ""


def key_lines(text: str) -> dict[str, int]:
    """Line numbers (from 1) of every table, key and array item of a valid TOML text."""
    scan = _Scan()
    line, position, line_start = 1, 0, True
    while position < len(text):
        if line_start and not scan.inside:
            stop = text.find("\n", position)
            header = _HEADER.match(text[position : stop if stop >= 0 else len(text)])
            if header is not None:
                scan.header(header[1] == "[[", header[2], line)
                position += header.end()
                line_start = False
                continue
        line_start = False
        token = _TOKEN.match(text, position)
        if token is None:
            position += 1
            continue
        if token["newline"]:
            scan.end_of_line()
            line_start = True
        elif token["mark"]:
            scan.mark(token["mark"], line)
        elif token["string"] or token["word"]:
            scan.word(token[0], line)
        line += token[0].count("\n")
        position = token.end()
    return scan.lines


def line_of(path: str, lines: dict[str, int]) -> int | None:
    """The line number of ``path``, or of its nearest ancestor that appears in the file."""
    while path:
        if path in lines:
            return lines[path]
        cut = max(path.rfind("."), path.rfind("["))
        path = path[:cut] if cut > 0 else ""
    return None
