"""Gets the questions and warnings about a data file, and follows their advice."""

import re
from pathlib import Path

import pytest

from scenarios.files.summary import FileSummary
from scenarios.loader import ScenarioErrors, load_text
from scenarios.schema import Scenario
from tests.unit.scenarios.imported_tables import loaded
from tests.unit.scenarios.registers import AUCTION, MARKET, holdings, imported, remedy

CUSTODIAN = "FILE.defaults.custodian=bank-a"
LOG = '[[workload]]\nkind = "log"\n'
CITIES = 'name = "t"\nduration = "10s"\nvalidators = 4\ncities = ["city-1", "city-2"]\n'
FIELDS = {
    "balances": ("genesis.balances", MARKET),
    "calendar": ("genesis.calendar", MARKET),
    "bids": ("workload[1].bids", MARKET + AUCTION),
    "log": ("workload[1].rows", MARKET + LOG),
    "latency": ("network.latency", CITIES),
}


def followed(
    folder: Path, kind: str, text: str, options: str = "", **meanings: str
) -> tuple[Scenario, str, int]:
    """The scenario, the file's summary, and the number of remedies that were followed."""
    (folder / "t.csv").write_text(text, encoding="utf-8")
    (path, source), mapping = FIELDS[kind], f'{{ file = "t.csv"{options} }}'
    for step in range(7):
        read: list[FileSummary | str] = []
        try:
            made = load_text(source, "t", [f"{path}={mapping}"], folder=folder, report=read.append)
        except ScenarioErrors as refusal:
            mapping = remedy(refusal, mapping, **meanings) or pytest.fail(str(refusal))
        else:
            return made, str(read[0]), step
    pytest.fail(f"the remedies go in a circle: {mapping}")


def refused(kind: str, text: str, *more: str) -> ScenarioErrors:
    with pytest.raises(ScenarioErrors) as refusal:
        loaded(kind, text, *more)
    return refusal.value


def total_held(text: str, *more: str) -> int:
    return sum(holdings(loaded("balances", text, CUSTODIAN, *more)).values()) // 100


def followed_import(
    folder: Path, field: str, text: str, mapping: str = "t.csv"
) -> tuple[Scenario, str]:
    """The scenario and the file's summary after following each remedy; there must be one."""
    for step in range(5):
        try:
            result = imported(folder, field, text, mapping)
        except ScenarioErrors as refusal:
            mapping = remedy(refusal, mapping) or pytest.fail(str(refusal))
        else:
            assert step, "the file was accepted without a question"
            return result
    pytest.fail(f"the remedies go in a circle: {mapping}")


def advised(scenario, line):
    """The option at the end of a scenario's only warning, which must name ``line``."""
    (warning,) = scenario.warnings
    return re.fullmatch(rf"t\.dat: line {line}: .*, add (.*) beside the file", warning)[1]
