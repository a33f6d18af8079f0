"""Warns of a ``check()`` that claims progress, although its run could still fail."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from chainsim.results.figures.run_result import RunResult
from chainsim.results.judging.named import is_limit
from chainsim.simulation.world import World
from chainsim.support.advisories import Inconclusive, advise
from chainsim.support.text.prose import first_few, listed
from scenarios.tables.expect_spec import Expect
from scenarios.values.client_ids import party_of


def warn_if_unfinished(
    names: Sequence[str], expect: Expect, result: RunResult, world: World
) -> None:
    """Warn if ``check(*names)`` has passed too early to show that the network makes progress.

    Safety can be judged at any moment. A request that waits within its bound proves nothing yet,
    and neither does a limit that no fault has put to the test.
    """
    has_limit = any(map(is_limit, names))
    if names:
        claims_progress = has_limit or "liveness" in names
    else:
        claims_progress = expect.liveness == "recovers" or bool(expect.metric)
    if not claims_progress:
        return
    if left := list(_work_left(world)):
        text = (
            f"check() passes, but the run is not finished: {listed(left)}. Call settle() first, "
            'after healing any fault that stops it. Or judge only safety with check("safety")'
        )
        advise(Inconclusive(text))
        return
    untested = first_few(fault.kind for fault in result.faults if fault.untested)
    if untested and (has_limit or any(line.untested for line in result.expectations)):
        text = (
            f"check() passes, but its limit is untested: no request met the fault "
            f"{listed(untested)}. Submit one during each fault, and settle(). Or judge only safety "
            'with check("safety")'
        )
        advise(Inconclusive(text))


def _work_left(world: World) -> Iterator[str]:
    clients = (host for host in world.hosts[1:] if host.kind == "client")
    if parties := first_few(party_of(client.id) for client in clients if client.has_orders()):
        yield f"a request is open at {listed(parties)}"
    if world.faults.is_pending():
        yield "a fault has yet to begin or end"
