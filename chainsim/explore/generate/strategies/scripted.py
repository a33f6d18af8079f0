"""Builds short scenarios with scripted faults, for the search for bugs (``chainsim explore``).

The search normally draws random faults for each seed. Some seeds also get a scripted run.

Each script sets up a situation that is too unlikely to arise from faults at random times:

- a view change in which a certificate for a null batch competes with an older one;
- a leader that leaves out a client's oldest request, and serves its later ones;
- an attack that only a leader can make, if the seed's random run chose it but it never took place;
- a removed validator that is admitted again, or the removal of all validators that may lead.

The first two need PBFT's messages, and the others those of PBFT or QBFT. All use the smallest
validator set and only a few requests without assets, so that they add little to a search's cost.

A ``Draw`` holds the random stream and the ``cast``: the validators, their order as leaders, and the
protocol's time-out. A ``Mangle`` fault here drops the messages that match its fields.
"""

from collections.abc import Callable, Collection, Iterator
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import CantDraw
from chainsim.explore.generate.declared import admitted, sweep_declaration
from chainsim.explore.generate.environment import with_faults
from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.patterns import draw_rival_blocks
from chainsim.explore.generate.faults.rotation import turn_of
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.faults.succession import scripted_departures
from chainsim.explore.generate.market.ledger import has_market
from chainsim.explore.generate.model import FaultModel, cast_of
from chainsim.explore.generate.plain import RECOVERY_TIMEOUTS, plain_cluster
from consensus.messages import CertifiedBatch, Checkpoint, Commit, NewView, Request
from nodes.byzantine import behaviour_traits
from scenarios.derived_facts import protocol_declaration
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault
from scenarios.faults.network import Mangle
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.values.units import HOUR_US
from scenarios.workload.requests import Requests

PERIOD: Final = 24
"""Each script but the leader's attack runs for one seed in this many."""
BURST: Final = 3
"""The number of requests that are sent almost at once."""
LATER_REQUESTS: Final = 13
"""The number of requests that follow a withheld one, at two per time-out. The liveness check
tolerates overtaking for a while, and this many requests last longer than that."""
LOSSES: Final = 12
"""The number of time-outs for which messages are lost, which is more than any script needs."""

Script = Callable[[Draw, Scenario], Scenario]
"""Adds requests and faults to a scenario that has no faults yet."""


def scripted_runs(
    base: Scenario, model: FaultModel, seed: int, acted: Collection[str]
) -> Iterator[Scenario]:
    """Yield the scripted scenarios of ``seed``, often none. ``acted`` names the Byzantine
    behaviours that did attack in the seed's other runs, and so need no script."""
    if not protocol_declaration(base).speaks_pbft_or_qbft or has_market(base):
        return
    # Keep only the faults that suit the protocol.
    model = admitted(model, sweep_declaration(base, model))
    for script in _scripts(base, model, seed, acted):
        stream = Stream(seed, "explore/scripted")
        smallest = replace(model, sizes=tuple(sorted(model.sizes)[:1]))
        try:
            cluster = plain_cluster(replace(base, faults=()), smallest, seed, stream, rates=(1,))
        except CantDraw:
            return
        cast = cast_of(cluster)
        if not cast.f:
            return
        cluster = replace(cluster, duration=RECOVERY_TIMEOUTS * cast.timeout_us)
        scenario = script(Draw(stream, cast, model), cluster)
        if scenario.faults:  # otherwise the script doesn't fit the base
            yield scenario


def _scripts(
    base: Scenario, model: FaultModel, seed: int, acted: Collection[str]
) -> Iterator[Script]:
    """Yield the scripts that are due for ``seed``."""
    if NewView in protocol_declaration(base).messages and "mangle" in drawn_kinds(model):
        if seed % PERIOD == PERIOD // 4:
            yield _competing_null_batch
        if seed % PERIOD == PERIOD // 2:
            yield _overtaken_request
    if seed % PERIOD == PERIOD // 3:
        yield partial(scripted_departures, of_leaders=False)
    if seed % PERIOD == 2 * PERIOD // 3:
        yield partial(scripted_departures, of_leaders=True)
    # The search assigns the Byzantine behaviours to seeds in rotation. ``turn`` is this seed's.
    turn = turn_of(base, model, seed)
    if (
        turn
        and turn.attack
        and turn.attack not in acted
        and behaviour_traits(turn.attack).AS_PRIMARY
    ):
        yield partial(_attack_by_leader, turn.attack)


def _competing_null_batch(draw: Draw, cluster: Scenario) -> Scenario:
    """Make a view change choose between a prepared request and a null batch for the same slot.

    Each request of a burst gets its own slot. Lost votes leave one slot, not the last, prepared
    at only a few validators. The next view, which doesn't hear from them, fills it with a null
    batch.
    """
    cluster = replace(cluster, consensus=replace(cluster.consensus, block_max_txs=1))
    length_us = LOSSES * draw.cast.timeout_us
    faults = draw_rival_blocks(draw, length_us, gap=draw.stream.between(1, BURST - 1))
    # Drop checkpoints and fetched blocks too: they would decide the slot before that view change.
    settling = (Checkpoint.TYPE, CertifiedBatch.TYPE)
    faults.append(Mangle(type=settling, drop=True, at=1, for_=length_us))
    return with_faults(_with_requests(draw, cluster, BURST, interval_us=1), faults)


def _overtaken_request(draw: Draw, cluster: Scenario) -> Scenario:
    """Drop one request on its way to the first leader, which then seems to censor it."""
    number, length_us = draw.stream.between(1, 2), LOSSES * draw.cast.timeout_us
    leader = draw.cast.leaders[:1]
    withheld = Mangle(
        type=Request.TYPE, sequence=number, to=leader, drop=True, at=1, for_=length_us
    )
    interval_us = max(1, cluster.consensus.request_timeout // 2)
    busy = _with_requests(draw, cluster, number + LATER_REQUESTS, interval_us)
    return with_faults(busy, [withheld])


def _attack_by_leader(behaviour: str, draw: Draw, cluster: Scenario) -> Scenario:
    """Make the attacker the leader of the first view in which its attack is possible. The commits
    of earlier views are dropped, so that the cluster reaches that view."""
    first_view = behaviour_traits(behaviour).SAMPLING.first_view
    length_us = LOSSES * draw.cast.timeout_us
    faults: list[Fault] = [ByzantineFault(node=draw.cast.leaders[first_view], behaviour=behaviour)]
    if "mangle" in drawn_kinds(draw.model):
        for view in range(first_view):
            faults.append(Mangle(type=Commit.TYPE, view=view, drop=True, at=1, for_=length_us))
    cluster = replace(cluster, consensus=replace(cluster.consensus, block_max_txs=BURST))
    count = BURST
    if draw.cast.protocol.rounds:  # leaders rotate per block, so send a full block for each leader
        count *= 1 + len(draw.cast.ids)
    return with_faults(_with_requests(draw, cluster, count, interval_us=1), faults)


def _with_requests(draw: Draw, cluster: Scenario, count: int, interval_us: int) -> Scenario:
    """Replace the workload with ``count`` evenly spaced requests of one client."""
    sender = plan_of(cluster)[0].party
    start_us = draw.cast.timeout_us // 8
    requests = Requests(
        rate=HOUR_US // interval_us,
        start=start_us,
        stop=start_us + count * interval_us,
        arrivals="even",
        senders=(sender,),
    )
    return replace(cluster, workload=(requests,))
