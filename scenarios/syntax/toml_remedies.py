"""Adds advice (a *remedy*) to a TOML syntax error, judging by the line on which the parser
stopped."""

import re
from typing import Final

from scenarios.errors import quoted

WHOLE_ARRAY: Final = "a file can't change one entry of an array; write the whole array"

_POSITION: Final = re.compile(r"\(at line ([0-9]+), column ([0-9]+)\)$")
_MAX_LINE: Final = 2000
"""The number of a line's characters that are examined."""
_STRING: Final = re.compile(r"""#.*|"(?:[^"\\]|\\.)*"|'[^']*'""")
_BARE_VALUE: Final = re.compile(r"""(?<=[=\[,])[^=\[\]{},"]+(?:,[0-9][^=\[\]{},"]*)*""")

_BY_MESSAGE: Final = {
    "Cannot (declare|overwrite|mutate|redefine)|Duplicate": (
        "this key or table is already defined above; keep one, or start each entry of an array "
        "with double brackets, like [[faults]]"
    ),
    "Unescaped|Invalid hex|Escaped": "write / in a path, or put the text in single quotes",
    "Expected ']": "write a header like [network] or [[faults]]",
    "at end of document": "complete the last value, or close the last quote or bracket",
}
"""Remedies by a pattern of the parser's message."""

_BY_LINE: Final = {
    "[“”„‘’«»]": 'replace the curly quotes with straight ones, like "text"',  # noqa: RUF001
    r"[^\S \t]|[\u200b\ufeff]": "the line has an invisible character; type its spaces again",
    r"^\s*(;|--)|(^|\s)/[/*]": "a comment starts with #",
    r"^[\w\s.-]+\[[0-9]+\][^=]*=": f"{WHOLE_ARRAY}, or use --set",
    r'(^|[{,])\s*(- )?([\w.-]+|"_*")\s*:(?![0-9]{2})|^{\s*$': "write key = value, not YAML or JSON",
    r"^\s*[\w.-]+ +[\w -]+=": "a key has no spaces; join its words with _",
    r"=\s*$": "give a value after =, or remove the line",
    r"^[^\[{]*=[^\[{]*[;,]\s*$": "remove the comma or semicolon at the end of the line",
    r'=\s*(\(|{\s*"_*"\s*[,}])': 'write an array in square brackets, like ["a", "b"]',
    r"""^[^=\[{]*=\s*[A-Za-z].*[,'"]""": "put the whole text in double quotes",
    r",\s*}": "remove the comma before }",
    r"""^(?:[^"']|"_*")*["'](?!_*")""": 'close the quote on this line; longer text takes """',
    # Python 3.15 reads TOML 1.1, which allows an inline table on several lines.
    r"{[^}]*$": "a { table } must end on its line; for more lines, use a [header] or [[header]]",
}
"""Remedies by a pattern of the line, in which strings are masked and the comment is removed."""

_BY_VALUE: Final = {
    "(?i)true|false|yes|no": "write true or false, in lower case",
    "(?i)null|nil": "leave the key out to get its default",
    r"-?[0-9]*,[0-9,.]+|-?\.[0-9]+|[0-9]+\.|0[0-9]+": (
        "write a number like 1000 or 0.5, without commas or extra zeros; an array needs brackets"
    ),
    "[0-9]{1,4}([-/.][0-9]{1,4}){2}.*": "write an existing date like 2026-01-05 or, with a time, "
    "2026-01-05T09:00:00",
}
"""Remedies by a pattern of the unquoted value at which the parser stopped."""


def explain_toml_error(text: str, error: ValueError) -> tuple[str, int]:
    """The message, with its remedy, and the line number for an error of ``tomllib`` in ``text``."""
    lines, message = text.replace("\r\n", "\n").split("\n"), str(error)
    position = _POSITION.search(message)
    number, column = (int(position[1]), int(position[2])) if position else (len(lines), 0)
    if position:
        message = f"{message[: position.start()]}(column {column})"
    remedy = _remedy(message, lines[number - 1][:_MAX_LINE], column - 1)
    return f"not valid TOML: {message}; {remedy}", number


def _remedy(message: str, line: str, index: int) -> str:
    # Drop the comment and blank out the strings, so that the patterns see only the line's syntax.
    masked = _STRING.sub(
        lambda match: "" if match[0][0] == "#" else f'"{"_" * (len(match[0]) - 2)}"', line
    )
    for subject, remedies in ((message, _BY_MESSAGE), (masked, _BY_LINE)):
        for pattern, remedy in remedies.items():
            if re.search(pattern, subject):
                return remedy
    for bare in _BARE_VALUE.finditer(masked):
        if bare.start() <= index < bare.end() and (value := bare[0].strip()):
            known = (
                advice for pattern, advice in _BY_VALUE.items() if re.fullmatch(pattern, value)
            )
            return next(known, f"put the value in quotes: {quoted(value)}")
    if message.startswith("Unclosed") or "[" in masked:
        return "separate the items with commas, put text in quotes, and close each bracket"
    return 'write one key = value on each line, with text in quotes; a quote inside text is \\"'
