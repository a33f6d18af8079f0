"""Lists the names that pages and examples mention: ``python -m tests.stored.documented``.

Each release's list is stored as ``documented.txt`` in its folder.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from pkgutil import resolve_name

ROOT = Path(__file__).parents[2]
PACKAGES = ("chainsim", "consensus", "nodes", "scenarios")
PAGES = ("*.md", "docs/**/*.md", *(f"{package}/**/*.md" for package in PACKAGES))
EXAMPLES = ("docs/examples/**/*.py", "chainsim/examples/**/*.py")
DOTTED = re.compile(rf"(?<![\w/.-])(?:{'|'.join(PACKAGES)})(?:[.:][A-Za-z]\w*)+")
HOMONYMS = frozenset(
    {"CHOICES", "EVIDENCE", "FILE", "PKR", "Path", "SUMMARY", "Transport", "VALIDATOR_UPDATE"}
)
"""Words on the pages that don't refer to the module-level name with the same spelling."""
IMPORT = re.compile(r"from ([\w.]+) import (\([^)]*\)|.*)")


def resolves(name: str) -> bool:
    """Whether ``module`` or ``module:attribute`` can be imported."""
    try:
        resolve_name(name if ":" in name else f"{name}:")
    except (ImportError, AttributeError):
        return False
    return True


def names() -> Iterator[str]:
    """Yields candidates; those that don't resolve were fields, files or placeholders."""
    for pattern in (*PAGES, *EXAMPLES):
        for path in ROOT.glob(pattern):
            text = path.read_text("utf-8")
            yield from _qualified(text)
            if path.suffix == ".md":
                for passage in re.split(r"\n\n|\n(?=[|-] )", text):
                    yield from _quoted(re.findall(r"`([^`\n]+)`", passage), path.parent)
    for path in ROOT.glob("docs/examples/*.py"):
        module = _module(path)
        yield from (f"{module}:{name}" for name in _defined(path) if name[0].isupper())


def _qualified(text: str) -> Iterator[str]:
    for module, imported in IMPORT.findall(text):
        if module.startswith(PACKAGES):
            yield from (f"{module}:{name}" for name in re.findall(r"\w+", imported))
    for dotted in DOTTED.findall(text):
        parts = re.split("[.:]", dotted)
        for length in range(len(parts), 0, -1):
            if (module := ".".join(parts[:length])) in _modules():
                yield ":".join(filter(None, (module, ".".join(parts[length:]))))
                break


def _quoted(spans: list[str], folder: Path) -> Iterator[str]:
    """Resolves the code spans of a paragraph or table row on a page in ``folder``.

    A path may be relative to the page, or to another path of the passage. A name belongs to a
    module of the passage or, if it is capitalised, to the only module that defines it.
    """
    folders, modules = [ROOT, folder], []
    for span in filter(re.compile(r"[\w/]+(\.py|/)").fullmatch, spans):
        paths = [base / span for base in folders if (base / span).exists()]
        ending = [it for it in _modules().values() if it.match(span)]
        for path in paths[-1:] or ending * (len(ending) == 1):
            folders.append(path if path.is_dir() else path.parent)
            modules += [_module(path)] * (_module(path) in _modules())
    yield from modules
    for span in spans:
        if found := re.fullmatch(r"(([A-Za-z]\w*)(?:\.\w+)?)(?:\(.*\))?", span):
            name, first = found.groups()
            homes = [it for it, path in _modules().items() if first in _defined(path)]
            is_unique = first[0].isupper() and len(homes) == 1 and first not in HOMONYMS
            yield from (f"{it}:{name}" for it in homes if is_unique or it in modules)


def _module(path: Path) -> str:
    return ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")


@cache
def _modules() -> dict[str, Path]:
    paths = (path for package in PACKAGES for path in (ROOT / package).rglob("*.py"))
    return {_module(path): path for path in paths if path.stem != "__main__"}


@cache
def _defined(path: Path) -> frozenset[str]:
    """The public names that a file defines at its top level."""
    found = set()
    for node in ast.parse(path.read_bytes()).body:
        if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            found.add(node.name)
        elif isinstance(node, ast.Assign | ast.AnnAssign):
            found.update(map(ast.unparse, getattr(node, "targets", None) or [node.target]))
    return frozenset(name for name in found if not name.startswith("_"))


if __name__ == "__main__":
    print("\n".join(filter(resolves, sorted(set(names())))))
