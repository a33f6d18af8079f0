"""The ends of rows in text files, and the folded lines of iCalendar files."""

from datetime import date

import pytest

from scenarios.files.decoding.line_ends import unfold_lines
from scenarios.files.decoding.sheets import sheets
from tests.unit.scenarios.files.calendars import calendar_days


def rows_of(text):
    return [(row.line, *row.cells) for row in sheets(text.encode())[0].rows]


@pytest.mark.parametrize("mark", "\u2028\u2029\x85\x0b\x0c\x1c\x1e")
def test_unicode_line_break_in_a_cell_ends_no_row_and_counts_as_no_line(mark):
    rows = rows_of(f'a,b\r\nP{mark}1,"x{mark}y"\r\nP2,z\r\n')
    assert rows == [(1, "a", "b"), (2, f"P{mark}1", f"x{mark}y"), (3, "P2", "z")]


@pytest.mark.parametrize("end", ["\r", "\x85", "\u2028", "\n\x0c"])
def test_file_with_its_own_line_end_or_page_breaks_keeps_its_rows(end):
    assert rows_of(f'a,b{end}"c,d",e{end}') == [(1, "a", "b"), (2, "c,d", "e")]


@pytest.mark.parametrize(
    ("encoding", "option"), [("utf-8", ""), ("utf-8", "utf-8"), ("cp932", "cp932")]
)
@pytest.mark.parametrize("fold", [b"\r\n ", b"\n\t"])
def test_fold_inside_a_character_is_undone_before_decoding(tmp_path, encoding, option, fold):
    title = fold.join(bytes([byte]) for byte in "元日".encode(encoding))
    event = b"BEGIN:VEVENT\r\nDTSTART:20260101\r\nSUMMARY:" + title + b"\r\nEND:VEVENT\r\n"
    (tmp_path / "a.ics").write_bytes(b"BEGIN:VCALENDAR\r\n" + event + b"END:VCALENDAR\r\n")
    stated = f', encoding = "{option}"' if option else ""
    days, report = calendar_days(f'{{ file = "a.ics"{stated} }}', tmp_path)
    assert days == (date(2026, 1, 1),)
    assert 'closed on: "元日"' in report


def test_unfolding_keeps_the_numbers_of_later_lines():
    assert unfold_lines(b"BEGIN:VEVENT\nA:b\n c\n d\nE:f", 9) == b"BEGIN:VEVENT\nA:bcd\n\n\nE:f"
