"""Saves Matplotlib figures reproducibly: equal figures give identical files."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from io import BytesIO
from pathlib import Path
from typing import Final

import matplotlib
from matplotlib.backends.backend_pdf import PdfPages
from matplotlib.figure import Figure

from chainsim.report.drawing.chart_fonts import add_fallback_fonts
from chainsim.support.output_kinds import CHART, PNG_SOFTWARE, write_output
from chainsim.support.text.foreign import sanitise_text

DPI: Final = 150


@contextmanager
def own_settings() -> Iterator[None]:
    """Suspends the user's Matplotlib settings, such as those of a ``matplotlibrc``.

    Matplotlib reads settings both when a figure is built and when it is saved.
    """
    with matplotlib.rc_context():
        matplotlib.rcdefaults()
        matplotlib.rcParams["svg.hashsalt"] = "chainsim"  # or element ids would be random
        yield


def escape_for_matplotlib(text: str) -> str:
    """Escapes a user's text, so that Matplotlib draws it as typed.

    Text between two "$" would be a formula; the setting ``text.parse_math`` doesn't cover wrapped
    text. A legend would omit a label that begins with "_", so a zero-width space precedes it.
    """
    text = sanitise_text(text).replace("\t", " ")
    return ("\u200b" if text.startswith("_") else "") + text.replace("$", r"\$")


def write(figure: Figure, target: Path) -> None:
    """Saves a figure in the format given by the file's extension. Raises ``Refused``."""
    write_output(target, CHART, _render(figure, target.suffix.lower().removeprefix(".")))


@own_settings()
def write_pdf(figures: Sequence[Figure], target: Path) -> None:
    """Saves the figures as one PDF, with a page for each. Raises ``Refused``."""
    content = BytesIO()
    with PdfPages(content, metadata={"CreationDate": None}) as pages:
        for figure in figures:
            add_fallback_fonts(figure)
            pages.savefig(figure)
    write_output(target, CHART, content.getvalue())


def svg(figure: Figure) -> str:
    """Renders a figure as SVG text, for embedding in HTML."""
    return _render(figure, "svg", figure.dpi).decode()


@own_settings()
def _render(figure: Figure, kind: str, dpi: float = DPI) -> bytes:
    """Renders a figure in memory, because Matplotlib doesn't recover from a failed write."""
    add_fallback_fonts(figure)
    content = BytesIO()
    stamps: dict[str, dict[str, str | None]] = {
        "svg": {"Date": None},
        "pdf": {"CreationDate": None},
        "png": {"Software": PNG_SOFTWARE},
    }
    figure.savefig(content, format=kind, dpi=dpi, metadata=stamps.get(kind, {}))
    return content.getvalue()
