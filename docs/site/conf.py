"""Sphinx's settings for ``make docs``, which builds the Markdown pages into a site.

The source folder is the repository's root, so a relative link means the same as on a git host.
The sections of ``docs/README.md`` are the navigation, and the table of modules in
``docs/reference/public-api.md`` selects what the API reference covers. The docstrings of those
modules are reStructuredText.
"""

import gc
import re
from collections.abc import Iterator
from pathlib import Path

from sphinx import addnodes
from sphinx.application import Sphinx

import chainsim

DOCS = Path(__file__).parents[1]
API = "docs/site/api"
PACKAGES = ("chainsim", "consensus", "nodes", "scenarios", "tests", "tools")

# Sphinx keeps most of its objects to the end, so frequent collections only cost time.
gc.set_threshold(500_000)

project = "chainsim"
release = chainsim.__version__
extensions = ["myst_parser", "sphinx.ext.autodoc"]
root_doc = "README"
include_patterns = ["*.md", "docs/**", *(f"{package}/**.md" for package in PACKAGES)]
exclude_patterns = [".*", "build", "runs"]
smartquotes = False
highlight_language = "none"
# A block that Pygments can't parse, such as a command with a line break in quotes, is still shown.
suppress_warnings = ["misc.highlighting_failure"]

myst_heading_anchors = 6
myst_enable_extensions = ["html_image"]

autodoc_default_options = {
    "members": True,
    "undoc-members": True,
    "member-order": "bysource",
    "no-value": True,
    # Lists the bases whose members are left out.
    "inherited-members": "BaseException, Enum, Struct, dict, int, str, tuple",
}
autodoc_preserve_defaults = True
add_module_names = False
python_maximum_signature_line_length = 100
toc_object_entries_show_parents = "hide"

html_theme = "furo"
html_title = f"chainsim {release}"
html_show_copyright = False
html_copy_source = False


def navigation() -> Iterator[str]:
    """Yields a hidden table of contents for each section of the index."""
    yield "\n```{toctree}\n:hidden:\n\nAll pages <docs/README>\n```\n"
    for section in (DOCS / "README.md").read_text("utf-8").split("\n## ")[1:]:
        yield f"\n```{{toctree}}\n:hidden:\n:caption: {section.splitlines()[0]}\n\n"
        for title, target in re.findall(r"\[([^]]+)\]\(([^)]+)\.md\)", section):
            page = (DOCS / target).resolve().relative_to(DOCS.parent.resolve()).as_posix()
            if page != root_doc:
                yield f"{title[0].upper()}{title[1:]} <{page}>\n"
            if target == "reference/public-api":
                yield f"{API}\n"
        yield "```\n"


def api_reference() -> Iterator[str]:
    """Yields a section for each public module."""
    page = (DOCS / "reference/public-api.md").read_text("utf-8")
    modules = page.split("\n## Modules\n")[1].split("\n## ")[0]
    for module in re.findall(r"^\| `([\w.]+)` \|", modules, re.MULTILINE):
        yield f"\n{module}\n{'-' * len(module)}\n\n.. automodule:: {module}\n"


def append_generated(app: Sphinx, page: str, source: list[str]) -> None:
    """Completes the front page and the API reference as Sphinx reads them."""
    if generate := {root_doc: navigation, API: api_reference}.get(page):
        source[0] += "".join(generate())


def keep_builtin_type(app: Sphinx, page: addnodes.document) -> None:
    """Keeps an annotation ``type[X]`` from being linked to any attribute that is called type."""
    for reference in page.findall(addnodes.pending_xref):
        if reference["reftarget"] == "type":
            reference.attributes.pop("refspecific", None)


def setup(app: Sphinx) -> None:
    """Registers the hooks with Sphinx."""
    app.connect("source-read", append_generated)
    app.connect("doctree-read", keep_builtin_type)
