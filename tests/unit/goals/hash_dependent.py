"""A nondeterministic replica, for testing determinism checks."""

from consensus.effects import Compute, Effect
from consensus.events import Event
from consensus.pbft.replica import Replica


class HashDependent(Replica):
    """A PBFT replica whose simulated CPU cost depends on PYTHONHASHSEED."""

    def handle(self, event: Event) -> list[Effect]:
        return [*super().handle(event), Compute(signatures=1 + hash("order") % 97)]
