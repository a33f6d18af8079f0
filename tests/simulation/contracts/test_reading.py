"""Invariants and figures that read the ledger follow business which calls no contract."""

import chainsim
from chainsim.contracts import Contract, Money, call, figure, invariant
from tests.simulation.contracts.till import till


class Watch(Contract):
    @call
    def look(self) -> Money:
        return self.balance("ash", "USD")

    @invariant
    def ash_keeps_three(self) -> bool:
        return self.balance("ash", "USD") >= Money(3, "USD")

    @figure
    def wealth(self) -> Money:
        return self.balance("ash", "USD")


def watched(*dollars):
    """A scenario in which ash pays these amounts, one each second."""
    steps = [
        {"at": f"{second}s", "pay": f"{amount} USD", "from": "ash", "to": "elm"}
        for second, amount in enumerate(dollars, 1)
    ]
    steps.append({"at": "4s", "call": "watch.look()", "by": "elm"})
    scenario = till(contracts={"watch": {"code": f"{__name__}:Watch"}}, steps=steps)
    scenario["genesis"]["parties"].append({"id": "elm", "role": "bank"})
    return scenario


def test_a_figure_follows_transfers_and_the_other_process_reads_the_same():
    run = chainsim.run(watched(1, 1))
    history = run.summary.contract_figures["watch.wealth"].history
    assert [value for _, value in history] == [5, 4, 3]
    assert (run.exit_code, run.summary.warnings) == (0, ())


def test_a_transfer_breaks_an_invariant_before_any_call():
    (failed,) = (check for check in chainsim.run(watched(1, 2)).summary.checks if not check.ok)
    (finding,) = failed.findings
    assert (finding.category, finding.at_us // 10**6) == ("watch.ash_keeps_three", 2)
