"""Keeps an output from replacing a file that the user would miss.

An output replaces only an empty file, or one that chainsim wrote as the same kind of output, and
never an input of its scenario. Pipes and devices hold nothing that could be lost. A kind is told by
a file's content, because the user chooses the name. Users edit scenarios, so a saved one ends with
a *seal*: a comment with a checksum, which shows whether the file is still as chainsim wrote it.
"""

import mmap
import re
from collections.abc import Callable, Iterable
from hashlib import sha256
from pathlib import Path
from typing import Final, NamedTuple

from chainsim.support.exit_codes import Refused, writing
from chainsim.support.output_files import has_content, to_valid_unicode, write_file


class OutputKind(NamedTuple):
    """A kind of file that chainsim writes."""

    noun: str
    recognises: Callable[[Path], bool]
    """Whether chainsim wrote a file, which is not empty, as this kind. May raise ``OSError``."""


def refuse_replacing(target: Path, kind: OutputKind, inputs: Iterable[Path] = ()) -> None:
    """Raises ``Refused`` unless an output of this kind may be written to ``target``.

    ``inputs`` are the files that the scenario was read from. Call this before slow work.
    """
    with writing(target):
        if not has_content(target):
            return
        if any(file.exists() and target.samefile(file) for file in inputs):
            problem = "is an input of the scenario"
        elif not kind.recognises(target):
            problem = f"exists and is no {kind.noun} of chainsim"
        else:
            return
    raise Refused(f"{target} {problem}, so it was not overwritten. Write elsewhere, or delete it.")


def write_output(
    target: Path, kind: OutputKind, content: str | bytes, inputs: Iterable[Path] = ()
) -> None:
    """Writes to a path that the user has named, if ``refuse_replacing`` allows that. Raises
    ``Refused``."""
    refuse_replacing(target, kind, inputs)
    with writing(target):
        write_file(target, content)


def matching(pattern: bytes) -> Callable[[Path], bool]:
    """A test of whether a file begins with ``pattern``, in which a dot also matches a newline."""

    def matches(path: Path) -> bool:
        with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as data:
            return re.match(pattern, data, re.DOTALL) is not None

    return matches


def sealed(text: str, kind: OutputKind) -> str:
    """Appends the seal of one of the kinds of scenario to its TOML ``text``."""
    text = to_valid_unicode(text)
    return f"{text}\n{_seal(text, kind.noun)}"


def _seal(text: str, noun: str) -> str:
    checksum = sha256(text.encode()).hexdigest()[:16]
    return f"# chainsim may replace this {noun} (checksum {checksum}).\n"


def _sealed_kind(noun: str) -> OutputKind:
    def is_intact(path: Path) -> bool:
        # Reading as text ignores the line ends, which git converts on Windows.
        text, separator, comment = path.read_text("utf-8", "replace").rpartition("\n#")
        return separator + comment == "\n" + _seal(text, noun)

    return OutputKind(noun, is_intact)


SHRUNK: Final = _sealed_kind("unedited shrunk scenario")
SAVED: Final = _sealed_kind("unedited saved scenario")

_PAGE_HEAD: Final = rb"\s*<!DOCTYPE html>.{,2000}?"

JUNIT: Final = OutputKind("JUnit file", matching(rb'<\?xml[^>]*>\s*<testsuites name="chainsim"'))
REPORT: Final = OutputKind(
    "report", matching(_PAGE_HEAD + rb'<meta name="generator" content="chainsim ')
)
COMPARISON: Final = OutputKind(
    "comparison", matching(_PAGE_HEAD + rb': (equal|different)</title>\s*<link rel="icon"')
)
STRESS_PAGE: Final = OutputKind(
    "page of a stress test",
    matching(_PAGE_HEAD + rb'[Ss]tress test of [^\n]*</title>\s*<link rel="icon"'),
)
DESIGNS_PAGE: Final = OutputKind(
    "comparison of designs",
    matching(_PAGE_HEAD + rb'<meta name="application-name" content="chainsim designs">'),
)
PERFETTO: Final = OutputKind(
    "Perfetto trace", matching(rb'\{"displayTimeUnit":"ms","otherData":\{"scenario":')
)
PNG_SOFTWARE: Final = "chainsim"
# Matplotlib dates each PDF and SVG file unless it is told not to, as it is for chainsim's charts.
CHART: Final = OutputKind(
    "chart",
    matching(
        rb"\x89PNG.{,200}?Software\x00" + PNG_SOFTWARE.encode()
        + rb"|%PDF(?!.*/CreationDate).*/Producer \(Matplotlib"
        + rb"|<\?xml(?!.{,2000}<dc:date>).{,2000}<dc:title>Matplotlib"
    ),
)  # fmt: skip
GENESIS: Final = OutputKind("genesis", matching(rb'\{\s*"chain": "[^\n]*\s*"validators": \['))
DUE_STEPS: Final = OutputKind(
    "list of due steps", matching(rb'(\[\]\s*|(\{"reference": "due/[^\n]*\n)++)\Z')
)
BENCHMARK: Final = OutputKind("benchmark", matching(rb'\{\s*"bench": \d'))
