"""After a fork, the run's chain and all that follows it are those of the longest branch."""

import pytest

import chainsim
from chainsim.checks.base import CheckResult
from chainsim.dashboard.app import App
from chainsim.results.figures.money.totals import summarise_settlements
from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.receipts import receipts_of
from chainsim.runs.build import Simulation, build
from nodes.ledger.context import TxContext
from tests.simulation.attacks.forks import forgetting, forked
from tests.unit.dashboard.support import live, until

pytestmark = pytest.mark.slow


def overtaken(*settings: str, further: tuple[str, ...] = ()) -> Simulation:
    """v2 executes branch A for two seconds and is then cut off. v3 executes the longer branch B."""
    faults = forgetting(["v0", "v1"], [["v2"], ["v3"]], turn_s=2)
    faults += '{ kind = "isolate", node = "v2", at = "4s" }'
    return build(forked(faults, *settings, stop_s=6), further=further)


def check(result: RunResult, name: str) -> CheckResult:
    return next(it for it in result.checks if it.name == name)


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_chain_figures_and_checks_follow_the_branch_that_overtook(protocol: str) -> None:
    result = overtaken(f"consensus.protocol={protocol}").run()
    assert (result.fork.measured, result.fork.left_out) == (("B",), ("v2",))
    assert result.height == result.end.ledgers["v3"].height > result.end.ledgers["v2"].height
    assert [it.name for it in result.checks if it.kind == "money" and not it.ok] == []
    for name in ("conservation", "exactly-once", "replay-from-genesis", "settlements"):
        assert check(result, name).detail.endswith("the chain leaves out v2")
    paid = [it for it in receipts_of(result.chain) if (it.type, it.code) == ("TRANSFER", "OK")]
    rows = result.measures.tables.settlements.rows
    assert len([row for row in rows if row.settled_us is not None]) == len(paid) < len(rows)
    lost = [it for it in check(result, "client-history").findings if "another branch" in it.what]
    assert len(lost) == len(rows) - len(paid)


def test_the_dashboard_leaves_a_dead_branch_before_the_run_ends() -> None:
    app = App(live(overtaken().scenario), 1_000)
    for at_us in (1_500_000, 6_000_000):
        until(app.run, at_us)
        measurement = app.run.simulation.measurement
        table = measurement.tables(app.run.now_us).settlements
        assert app.scene().market.money.totals == summarise_settlements(table).totals
    assert measurement.forks.fork().measured == ("B",)


@pytest.mark.parametrize(("node", "is_later"), [("v3", True), ("v2", False)])
def test_money_that_a_bug_creates_is_found_on_each_branch_that_the_chain_has_followed(
    monkeypatch: pytest.MonkeyPatch, node: str, is_later: bool
) -> None:
    post = TxContext.post

    def generous(
        ctx: TxContext, account: str, asset: str, partition: str, delta: int, *more: int
    ) -> None:
        # Branch A has its second block long before, so the bug strikes only one of the branches.
        if delta > 0 and ctx.block.height == 2 and (ctx.block.time_us > 2_000_000) == is_later:
            delta += 1
        post(ctx, account, asset, partition, delta, *more)

    monkeypatch.setattr(TxContext, "post", generous)
    findings = check(overtaken().run(), "conservation").findings
    assert {(it.node, it.height) for it in findings} == {(node, 2)}


class VotedBlocks(chainsim.Check):
    """Fails if a block is out of order, or comes before the votes for it."""

    def __init__(self) -> None:
        self.height, self.voted = 0, set()

    def on_vote(self, vote) -> None:
        self.voted.add(vote.digest)

    def on_block(self, block) -> None:
        self.height += 1
        if block.height != self.height or block.digest not in self.voted:
            self.fail("unexpected block")


def test_a_users_check_gets_the_new_branch_from_genesis_with_its_votes() -> None:
    name = f"{__name__}:VotedBlocks"
    result = overtaken(further=(name,)).run()
    assert check(result, name).ok
    assert f"{result.height} blocks" in check(result, name).detail
