"""Tells whether a *stranger* has made money by its own calls alone.

A stranger is a party that no setting or row names, and that the earlier moves of a sequence don't
involve. Its gain is no failure, since a bounty pays one too. But it shows a missing permission.
"""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress

from msgspec.structs import replace

from chainsim.explore.calls.bench import Failed
from chainsim.explore.calls.moves import Move
from chainsim.explore.calls.results import Gain
from chainsim.explore.calls.scene import Scene
from nodes.ledger.contracts.money import Money
from nodes.ledger.values.receipts import Receipt


class Takings:
    """The changes that a party's own calls have made to its free balances. What the party has left
    in a hold counts as spent, and coupons don't count at all."""

    def __init__(self, scene: Scene, party: str) -> None:
        self._scene = scene
        self._accounts = scene.accounts[party]
        self._changes: Counter[str] = Counter()

    def add(self, receipt: Receipt) -> None:
        for posting in receipt.postings:
            if posting.partition == "free" and posting.account in self._accounts:
                self._changes[posting.asset] += posting.delta

    def gained(self) -> tuple[Money, ...]:
        """The amounts that the party has gained; none if it has paid for them with another."""
        if any(change < 0 for change in self._changes.values()):
            return ()
        changes = sorted(self._changes.items())
        return tuple(self._scene.money(change, asset) for asset, change in changes if change)


def with_fewest_calls(gain: Gain, scene: Scene) -> Gain:
    """A gain without the calls that it doesn't need. The scene's bench must be at its start."""
    for position in reversed(range(len(gain.calls) - 1)):
        dropped, following, *rest = gain.calls[position:]
        wait_us = dropped.wait_us + following.wait_us
        calls = (*gain.calls[:position], replace(following, wait_us=wait_us), *rest)
        if amounts := _gained_by(calls, gain, scene):
            # A later call may only have undone the dropped one, so all are tried again.
            return with_fewest_calls(replace(gain, amounts=amounts, calls=calls), scene)
    return gain


def _gained_by(calls: Sequence[Move], gain: Gain, scene: Scene) -> tuple[Money, ...]:
    """The amounts that the stranger of ``gain`` gets from other calls after the same moves."""
    bench, takings = scene.bench, Takings(scene, gain.party)
    moves = (*gain.before, *calls)
    amounts: tuple[Money, ...] = ()
    with suppress(Failed), bench.guarded():
        for position, at_us in enumerate(bench.start.times_us(moves)):
            bench.wait_until(at_us)
            receipt = bench.execute(moves[position].action)
            if position >= len(gain.before):
                takings.add(receipt)
        amounts = takings.gained()
    bench.reset()
    return amounts
