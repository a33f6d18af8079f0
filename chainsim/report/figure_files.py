"""Saves Matplotlib figures reproducibly: equal figures give identical files."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from io import StringIO
from pathlib import Path
from typing import Final

import matplotlib
from matplotlib.backends.backend_pdf import PdfPages
from matplotlib.figure import Figure

from chainsim.text.foreign import harmless

DPI: Final = 150


def literal(text: str) -> str:
    """Escapes a user's text, so that Matplotlib draws it as typed.

    Text between two "$" would be a formula; the setting ``text.parse_math`` doesn't cover wrapped
    text. A legend would omit a label that begins with "_", so a zero-width space precedes it.
    """
    text = harmless(text).replace("\t", " ")
    return ("\u200b" if text.startswith("_") else "") + text.replace("$", r"\$")


def _stable_svg_ids() -> AbstractContextManager[None]:
    """Makes the element ids in SVG output deterministic."""
    return matplotlib.rc_context({"svg.hashsalt": "chainsim"})


def write(figure: Figure, target: Path) -> None:
    """Saves a figure in the format given by the file's extension."""
    kind = target.suffix.lower().removeprefix(".")
    stamp = {"svg": {"Date": None}, "pdf": {"CreationDate": None}}.get(kind, {})
    with _stable_svg_ids():
        figure.savefig(target, format=kind, dpi=DPI, metadata=stamp)


def write_pages(figures: Sequence[Figure], target: Path) -> None:
    """Saves the figures as one PDF, with a page for each."""
    with PdfPages(target, metadata={"CreationDate": None}) as pages:
        for figure in figures:
            pages.savefig(figure)


def svg(figure: Figure) -> str:
    """Renders a figure as SVG text, for embedding in HTML."""
    text = StringIO()
    with _stable_svg_ids():
        figure.savefig(text, format="svg", metadata={"Date": None})
    return text.getvalue()
