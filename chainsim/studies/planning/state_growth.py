"""Tells a ledger's lasting growth from entries that arise only once, for ``chainsim costs``.

A projection repeats a short run many times, so it must not repeat the run's set-up, or an account's
first holding of an asset. Records of deals always recur. Any other entry recurs only if its key
names something that is new in the run's second half, such as an investor, a series or a date.
"""

from collections import Counter, defaultdict
from typing import Final

from chainsim.studies.planning.disk_use import State
from nodes.ledger.store import kinds
from nodes.state_tree import StateTree

DEALS: Final = frozenset[str]().union(
    (kinds.DVP, kinds.PAYMENT, kinds.MARKET_CLAIMS, kinds.REFERENCE, kinds.APPROVED),
    (kinds.AUCTION, kinds.BID, kinds.BID_REFERENCE, kinds.COMMITMENT, kinds.NON_COMPETITIVE),
    (kinds.OFFER, kinds.PLACEMENT, kinds.COUPON, kinds.RECORDED, kinds.INCOME),
)
"""The kinds of entries that record a deal. They count even if all deals come early in the run."""


class StateGrowth:
    """Notes when each entry of a ledger's state appears, from the state ``first`` on."""

    def __init__(self, first: StateTree) -> None:
        self.first: Final = first
        self._latest = first
        self._requests = 0
        self._born: Final[dict[bytes, tuple[int, int]]] = {}
        """Key -> the time and the number of executed requests when it first appeared."""

    def add_block(self, state: StateTree, at_us: int, requests: int) -> None:
        """Takes in the ``state`` after a block with this many ``requests``."""
        self._requests += requests
        for key, _ in self._latest.changes_to(state):
            if self._latest.get(key) is None:
                self._born.setdefault(key, (at_us, self._requests))
        self._latest = state

    def recurring(self, middle_us: int) -> State:
        """The growth that each repetition of the run would add. The second half begins at
        ``middle_us`` or after half of the requests, whichever comes first."""
        old_names = {name for key, _ in self.first.items() for name in _names(key)}
        sizes, removed = defaultdict[str, list[int]](list), Counter[str]()
        late_keys = []
        for key, value in self.first.changes_to(self._latest):
            names = _names(key)
            if value is None:
                removed[names[0]] += 1
            elif self.first.get(key) is None:
                sizes[names[0]].append(len(key) + len(value))
                at_us, requests = self._born[key]
                if at_us > middle_us or 2 * requests > self._requests:
                    late_keys.append(names)
                else:
                    old_names.update(names)
        late = Counter(kind for kind, *names in late_keys if not old_names.issuperset(names))
        entries = size = 0
        for kind, added in sizes.items():
            count = max(0, len(added) - removed[kind])
            if kind not in DEALS:
                # The second half stands for both, but not for more than the whole run added.
                count = min(count, 2 * late[kind])
            entries += count
            size += count * sum(added) // len(added)
        return State(entries, size)


def _names(key: bytes) -> kinds.Key:
    """The parts of a key: its kind, and then the ids that it names."""
    return kinds.decode_entry(key, None)[0]
