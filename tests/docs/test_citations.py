"""Every cited page must exist, and so must every module that a README names."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.docs.pages import ROOT

pytestmark = pytest.mark.slow

FOLDERS = (
    "chainsim",
    "consensus",
    "docs",
    "nodes",
    "scenarios",
    "tests",
    "tools",
    "requirements",
    ".ci",
)
SUFFIXES = {".py", ".md", ".toml", ".cfg", ".sh", ".html", ".js", ".css", ""}
CITED = re.compile(r"(?<![\w/.-])(?:[\w.-]+/)*[\w-]+\.md\b")


def files() -> Iterator[Path]:
    yield from (path for path in ROOT.iterdir() if path.is_file() and path.suffix in SUFFIXES)
    for folder in FOLDERS:
        for path in sorted((ROOT / folder).rglob("*")):
            if path.is_file() and path.suffix in SUFFIXES and "__pycache__" not in path.parts:
                yield path


def absent(path: Path, text: str) -> list[str]:
    """Returns the pages cited in ``text`` that do not exist."""
    places = (path.parent, ROOT, ROOT / "docs")
    cited = set(CITED.findall(text)) if ".md" in text else set()
    return sorted(name for name in cited if not any((at / name).exists() for at in places))


def test_every_cited_page_exists() -> None:
    found = {
        str(path.relative_to(ROOT)): missing
        for path in files()
        if (missing := absent(path, path.read_text("utf-8", errors="replace")))
    }
    assert not found


def test_citation_check_reports_a_missing_page() -> None:
    here = Path(__file__)
    page = "RULES" + ".md"
    assert absent(here, f"as {page} says") == [page]
    assert absent(here, f"see docs/{page}, tests/README.md") == [f"docs/{page}"]
    assert absent(here, "see `CONTRIBUTING.md`, and https://example.org/README.md") == []


def test_every_module_and_test_in_a_readme_exists() -> None:
    """A README may leave out the folders before a name. Names with capitals are placeholders."""
    paths = [path.relative_to(ROOT) for path in files()]
    endings = {"/".join(path.parts[first:]) for path in paths for first in range(len(path.parts))}
    missing = []
    for readme in (path for path in paths if path.name == "README.md"):
        names = re.findall(r"`([a-z0-9_/]+\.py)`", (ROOT / readme).read_text("utf-8"))
        missing += [f"{readme}: {name}" for name in names if name not in endings]
    assert not missing
