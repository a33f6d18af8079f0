"""Sample holiday calendars, and the days that they close."""

from datetime import date
from pathlib import Path

from scenarios.files.summary import FileSummary
from scenarios.loader import load_text, resolved_toml
from scenarios.market.genesis import closed_days, holidays
from tests.unit.scenarios.small_scenarios import BARE

DAYS = (date(2021, 3, 23), date(2021, 5, 13), date(2021, 5, 14))
EVENT = "BEGIN:VEVENT\r\nDTSTART;VALUE=DATE:{}\r\nDTEND;VALUE=DATE:{}\r\nEND:VEVENT\r\n"


def closed_in_march(folder: Path, text: str, mapping: str = "t.csv") -> list[int]:
    """The days of March that a calendar closes."""
    (folder / "t.csv").write_text(text, encoding="utf-8")
    read: list[FileSummary | str] = []
    settings = [f"genesis.calendar={mapping}"]
    days = load_text(BARE, overrides=settings, folder=folder, report=read.append).genesis.calendar
    return sorted(int(str(day)[-2:]) for day in days or ())


def holiday_table(header: str, *cells: str) -> str:
    rows = (f'2021-03-{10 + n},"{cell}"\n' for n, cell in enumerate(cells))
    return f"date,{header}\n{''.join(rows)}"


SPANS = "Start,End\n2026-03-30,2026-03-31\n2026-05-04,2026-05-06\n"


def calendar(content: str, options: str) -> str:
    return f"[genesis.calendar]\nfile = 'days.csv'\ntext = '''{content}'''\n{options}\n"


BASE = 'name = "a"\nduration = "5s"\nvalidators = 4\ncalendar.start = 2026-03-03\n'


def calendar_days(calendar: str, folder: Path | None = None) -> tuple[tuple[date, ...], str]:
    """The holidays of a scenario, and the report of what was read."""
    read: list[object] = []
    text = f"{BASE}genesis.calendar = {calendar}"
    scenario = load_text(text, folder=folder, report=read.append)
    stored = resolved_toml(scenario)
    assert "country:" not in stored
    assert load_text(stored) == scenario
    return holidays(scenario.genesis.calendar), "\n".join(map(str, read))


def loaded(calendar, start, *settings):
    """The closed days, and the summary of the first calendar."""
    read = []
    text = 'schema = 6\nname = "a"\nduration = "1s"\nvalidators = 4\ngenesis.include = "none"\n'
    settings = [f"calendar.start={start}", f"genesis.calendar={calendar}", *settings]
    scenario = load_text(text, overrides=settings, report=read.append)
    return closed_days(scenario.genesis), read[0]
