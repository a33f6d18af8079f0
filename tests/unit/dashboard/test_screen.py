"""Terminal output, key decoding and pacing of virtual time."""

import pytest
from rich.cells import cell_len

from chainsim.dashboard.drawing.screen import BEGIN, END, Screen
from chainsim.dashboard.drawing.terminal import KeyReader
from chainsim.dashboard.panels import palette
from chainsim.dashboard.panels.rows import PLAIN, Painter, cells, row, span, wrap_lines
from chainsim.dashboard.playback.pacing import BadSpeed, Pace, parse_speed, show_speed

SECOND_NS = 10**9


def test_screen_update_writes_only_changed_rows() -> None:
    screen = Screen(Painter(color=None))
    first, second = row("one"), row("two")
    written = screen.update(10, 2, [(0, 0, 5, first), (0, 1, 5, second)])
    assert written.startswith(BEGIN)
    assert written.endswith(END)
    assert written.count("\x1b[2J") == 1
    assert screen.update(10, 2, [(0, 0, 5, first), (0, 1, 5, second)]) == ""
    written = screen.update(10, 2, [(0, 0, 5, first), (0, 1, 5, row("new"))])
    assert "one" not in written
    assert "\x1b[2;1Hnew  " in written
    # A row that disappears is blanked, and nothing else is written.
    written = screen.update(10, 2, [(0, 0, 5, first)])
    assert written == f"{BEGIN}\x1b[2;1H\x1b[0m     \x1b[0m{END}"
    assert "\x1b[2J" in screen.update(11, 2, [(0, 0, 5, first)])
    screen.forget()
    assert "one" in screen.update(11, 2, [(0, 0, 5, first)])


def test_painter_pads_or_truncates_rows_to_the_given_width() -> None:
    painter = Painter(color=None)
    assert painter.paint(row("abc"), 5) == "abc  "
    assert painter.paint(row("abcdef"), 5) == "abcd…"
    assert "\x1b[1mab\x1b[0m" in painter.paint(row(span("ab", "strong")), 2)
    painted = painter.paint.cache_info().misses
    painter.paint(row("abc"), 5)
    assert painter.paint.cache_info().misses == painted


def test_painter_emits_colour_only_if_enabled() -> None:
    red = row(span("x", "bad"))
    assert "31m" in Painter(color="standard").paint(red, 1)
    assert "31m" not in Painter(color=None).paint(red, 1)
    assert Painter(color=None).paint(row(span("x", "selected")), 1) == "\x1b[7mx\x1b[0m"


@pytest.mark.parametrize(("is_light", "background"), [(False, "17;20;27"), (True, "251;251;248")])
def test_a_terminal_with_many_colours_gets_a_background_in_every_cell(is_light, background) -> None:
    screen = Screen(Painter(color="truecolor", is_light=is_light))
    written = screen.update(4, 2, [(0, 0, 2, row(span("x", "ok")))])
    assert written.count(f"48;2;{background}m    ") == 2
    assert f"48;2;{background}mx" in written


def test_sixteen_colours_leave_the_background_and_the_text_to_the_terminal() -> None:
    definitions = " ".join(palette.terminal_styles().values()).split()
    assert {"on", "white", "black"}.isdisjoint(definitions)
    assert palette.terminal_styles().keys() == palette.painted_styles(palette.LIGHT).keys()


def test_ascii_painter_has_a_replacement_for_every_symbol() -> None:
    painter = Painter(color=None, unicode=False)
    marks = "".join(chr(mark) for mark in PLAIN)
    written = painter.paint(row(marks), len(marks))
    assert written.isascii()
    assert "?" not in written


def test_text_is_padded_truncated_and_wrapped_by_cell_width() -> None:
    assert (cells("ab", 4), cells("abcde", 4)) == ("ab  ", "abc…")
    assert cells("日本語", 5) == "日本…"
    assert wrap_lines("one two three", 7, 3) == ["one two", "three"]
    assert wrap_lines("one two three", 7, 1) == ["one tw…"]


@pytest.mark.parametrize(
    ("data", "keys"),
    [
        (b"q", ["q"]),
        (b" +-", ["space", "+", "-"]),
        (b"\x1b[A\x1b[B\x1bOC", ["up", "down", "right"]),
        (b"\x1b[5~\x1b[6~", ["page-up", "page-down"]),
        (b"\r\x7f\x03\x1a", ["enter", "backspace", "ctrl-c", "ctrl-z"]),
        ("ü".encode(), ["ü"]),
        (b"\x1b[200~abc\x1b[201~", ["paste:abc"]),
        (b"\x1b[15~", []),
    ],
)
def test_key_reader_decodes_whole_and_fragmented_input(data: bytes, keys: list[str]) -> None:
    assert KeyReader().feed(data) == keys
    reader = KeyReader()  # and byte by byte, as over a slow connection
    found = [key for place in range(len(data)) for key in reader.feed(data[place : place + 1])]
    assert found + reader.flush() == keys


def test_key_reader_reports_a_lone_escape_only_on_flush() -> None:
    reader = KeyReader()
    assert reader.feed(b"\x1b") == []
    assert reader.flush() == ["escape"]


@pytest.mark.parametrize(
    ("text", "speed"),
    [("1", 1_000), ("0.05", 50), (".5", 500), ("10x", 10_000), ("x2", 2_000), ("MAX", None)],
)
def test_parse_speed_accepts_factors_and_max(text: str, speed: int | None) -> None:
    assert parse_speed(text) == speed


@pytest.mark.parametrize("text", ["", "0", "-1", "fast", "1.", "1e3", "0.0001", "²"])
def test_parse_speed_rejects_invalid_text(text: str) -> None:
    with pytest.raises(BadSpeed):
        parse_speed(text)


def test_playback_catches_up_on_a_small_lag_and_resets_after_a_large_one() -> None:
    pace = Pace(2_000)
    pace.start(SECOND_NS, 7_000_000)
    assert pace.target_us(2 * SECOND_NS) == 9_000_000
    pace.reached(2 * SECOND_NS, 8_500_000)  # a quarter of a second behind: it will catch up
    assert pace.target_us(2 * SECOND_NS) == 9_000_000
    pace.reached(4 * SECOND_NS, 8_500_000)  # too far behind: pacing restarts
    assert pace.target_us(4 * SECOND_NS) == 8_500_000


def test_playback_speed_steps_up_to_max_and_down_again() -> None:
    pace = Pace(50_000)
    shown = []
    for direction in (1, 1, 1, -1, -1):
        pace.step(direction)
        shown.append(show_speed(pace.speed))
    assert shown == ["x100", "max", "max", "x100", "x50"]
    pace.speed = 3
    pace.step(-1)
    assert show_speed(pace.speed) == "x0.002"


@pytest.mark.parametrize("unicode", [True, False])
@pytest.mark.parametrize("name", ["a\nb", "a\tb", "a\r\nb", "中国人民银行", "e\u0301e\u0301", "🏦"])
def test_any_name_is_painted_on_one_line_and_in_its_own_cells(name: str, unicode: bool) -> None:
    painted = Painter(color=None, unicode=unicode).paint(row(cells(name, 16), "|"), 20)
    assert painted.isprintable()
    assert unicode or painted.isascii()
    assert cell_len(painted.partition("|")[0]) == 16


def test_wide_letters_wrap_by_their_cells() -> None:
    assert wrap_lines("中国人民 银行 中国", 10, 3) == ["中国人民", "银行 中国"]
