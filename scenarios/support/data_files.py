"""Access to shipped files: scenarios in ``library/``, everything else in ``data/``."""

import csv
import datetime
from functools import cache
from importlib import resources
from typing import Final, NamedTuple

PACKAGE: Final = "scenarios"


def data_names(prefix: str, suffix: str) -> tuple[str, ...]:
    """The sorted NAMEs of all data files called ``prefix + NAME + suffix``."""
    return _names("data", prefix, suffix)


def data_text(name: str) -> str:
    """The text of a data file. Raises ``FileNotFoundError``."""
    return resources.files(PACKAGE).joinpath("data", name).read_text(encoding="utf-8")


def shipped() -> tuple[str, ...]:
    """The names of the shipped scenarios, sorted."""
    return _names("library", "", ".toml")


@cache
def shipped_text(name: str) -> str:
    """The TOML text of a shipped scenario. Raises ``FileNotFoundError``."""
    return resources.files(PACKAGE).joinpath("library", f"{name}.toml").read_text(encoding="utf-8")


class Heading(NamedTuple):
    """The fields by which a shipped scenario is listed."""

    name: str
    title: str
    tags: tuple[str, ...]


def headings() -> list[Heading]:
    """The heading of each shipped scenario, which is read without loading the scenario."""
    import tomllib

    rows = []
    for name in shipped():
        # The fields precede the first table, and parsing all tables would take most of the time.
        top = tomllib.loads(shipped_text(name).partition("\n[")[0])
        rows.append(Heading(name, top["title"], tuple(top.get("tags", ()))))
    return rows


@cache
def _names(folder: str, prefix: str, suffix: str) -> tuple[str, ...]:
    names = (item.name for item in resources.files(PACKAGE).joinpath(folder).iterdir())
    matching = (n for n in names if n.startswith(prefix) and n.endswith(suffix))
    return tuple(sorted(n[len(prefix) : len(n) - len(suffix)] for n in matching))


def shipped_calendars() -> tuple[str, ...]:
    """The names of the shipped holiday calendars, valid in ``genesis.calendar``."""
    return data_names("calendar-", ".csv")


@cache
def shipped_holidays(name: str) -> tuple[datetime.date, ...]:
    """Bank holidays of a shipped calendar, in order. Raises ``FileNotFoundError``."""
    rows = csv.DictReader(data_text(f"calendar-{name}.csv").splitlines())
    return tuple(sorted(datetime.date.fromisoformat(row["date"]) for row in rows))
