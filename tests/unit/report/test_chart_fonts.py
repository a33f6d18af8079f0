"""Charts with characters that Matplotlib's own font lacks."""

from pathlib import Path

import matplotlib
import pytest
from matplotlib import font_manager
from matplotlib.figure import Figure

from chainsim.report.drawing.chart_fonts import reporting_missing_glyphs
from chainsim.report.drawing.figure_files import svg

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def installed_fonts(monkeypatch, tmp_path):
    """Installs only a damaged font and those that come with Matplotlib."""
    (tmp_path / "damaged.ttf").write_text("no font")
    fonts = [tmp_path / "damaged.ttf", *Path(matplotlib.get_data_path()).rglob("*.ttf")]
    monkeypatch.setattr(font_manager, "findSystemFonts", lambda: list(map(str, fonts)))


def chart(label):
    figure = Figure()
    figure.subplots().plot(["a", label], [1, 2])
    return svg(figure)


def test_character_is_drawn_in_an_installed_font_that_has_it():
    drawn = chart("\N{HIRAGANA LETTER NO}")
    assert "STIXGeneral-Regular" in drawn
    assert matplotlib.get_data_path() not in drawn


def test_characters_without_a_font_give_one_warning_for_all_charts():
    notes = []
    with reporting_missing_glyphs(notes.append):
        chart("北京")
        chart("上海")
    [note] = notes
    assert "no installed font has the characters 上 京 北 海," in note
