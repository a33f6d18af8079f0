"""In the search of calls, no sequence inherits a variable that a contract has changed."""

import pytest

import chainsim
from chainsim.contracts import Contract, call, invariant
from consensus.errors import Nondeterminism


class Levy(Contract):
    counts: dict[str, int] = {}  # noqa: RUF012 - the mistake under test

    @call
    def send(self) -> None:
        self.counts[self.sender] = self.counts.get(self.sender, 0) + 1

    @invariant
    def is_rare(self) -> bool:
        return all(count <= 3 for count in self.counts.values())


SCENARIO = {
    "parties": ["alice"],
    "contracts": {"levy": f"{__name__}:Levy"},
    "steps": [{"at": "1s", "call": "levy.send()", "by": "alice"}],
}


def test_a_find_that_rests_on_a_class_variable_repeats_and_names_that_variable(tmp_path):
    result = chainsim.sweep(SCENARIO, seeds=0, calls=100, jobs=1, out=tmp_path)
    [find] = result.report.call_search.finds
    assert not find.is_confirmed
    assert "The run has changed counts" in find.other_failures[0]
    assert Levy.counts == {}
    with pytest.raises(Nondeterminism):
        chainsim.run(find.file)
    Levy.counts.clear()
