"""A contract that changes a variable is told to use a table, and leaves no trace of the change."""

from typing import ClassVar

import pytest

import chainsim
from chainsim.contracts import Contract, call, invariant
from consensus.errors import StateOutsideTables

TOTAL = 0
RATES = {"usual": [1, 2]}


class Levy(Contract):
    counts: dict[str, int] = {}  # noqa: RUF012 - the mistake under test
    nested: ClassVar = {"all": []}

    @call
    def send(self, place: str) -> None:
        global TOTAL  # noqa: PLW0603 - the mistake under test
        if place in ("class", "refused"):
            self.counts[self.sender] = self.counts.get(self.sender, 0) + 1
        elif place == "nested":
            self.nested["all"].append(RATES["usual"][0])
        elif place == "module":
            TOTAL += 1
        self.require(place != "refused" and RATES["usual"], "refused")

    @invariant
    def is_rare(self) -> bool:
        return all(count <= 3 for count in self.counts.values())


def levy(place, **settings):
    return {
        "parties": ["alice"],
        "contracts": {"levy": {"code": f"{__name__}:Levy", **settings}},
        "steps": [{"at": "1s", "call": f"levy.send(place='{place}')", "by": "alice"}],
    }


@pytest.mark.parametrize(
    ("scenario", "line"),
    [
        (levy("class"), "counts = Table(int)"),
        (levy("class", counts={"bob": 1}), "counts = Table(int)"),
        (levy("refused"), "counts = Table(int)"),
        (levy("nested"), "nested = Table("),
        (levy("module"), "total = Table(int)"),
    ],
)
def test_one_call_that_changes_a_variable_gets_the_table_to_declare(scenario, line):
    with pytest.raises(StateOutsideTables) as raised:
        chainsim.run(scenario)
    assert line in str(raised.value)
    assert (Levy.counts, Levy.nested, TOTAL) == ({}, {"all": []}, 0)


def test_constants_and_settings_may_be_read():
    assert chainsim.run(levy("nowhere", counts={"bob": 1})).ok


def test_the_search_reports_the_variable_and_not_the_invariant(tmp_path):
    result = chainsim.sweep(levy("class"), seeds=0, calls=20, jobs=1, out=tmp_path)
    [find] = result.report.call_search.finds
    assert (find.kind, find.is_confirmed) == ("exception", True)
    assert "counts = Table(int)" in find.detail
