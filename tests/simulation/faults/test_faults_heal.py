"""Each fault, injected and healed, leaves a network that behaves like an undisturbed one."""

from functools import cache

import pytest

from chainsim.simulation.host import SimHost
from chainsim.support.exit_codes import ExitCode
from consensus.types import original_of
from scenarios.faults import FAULTS
from scenarios.faults.membership import LASTING
from scenarios.support.rng import PPM
from tests.cases import sized
from tests.simulation.faults.disturbances import DISTURBANCES
from tests.simulation.runs import LATER, LATER_US, MALLORY, Run

pytestmark = pytest.mark.slow

TIMES = {
    "change-view": 'at = "1s"',
    "fire-timer": 'at = "1s"',
    "send-message": 'at = "1s"',
    "late-start": 'at = "2s"',
    "restart": 'at = "1s"',
    "stage": 'for = "2500ms"',
}
ALONE = ("drift",)
"""Faults after which v0 waits alone in a view change, following without voting (rule 12)."""
ALONG = {
    "torn-write": '[[faults]]\nkind = "crash"\nnode = "v1"\nat = "1400ms"\nfor = "300ms"\n',
    "bit-rot": '[[faults]]\nkind = "restart"\nnode = "v1"\nat = "1400ms"\n',
}
"""Additional faults that expose the damage of a disk fault."""
LOAD = sized(("workload[0].rate=10/s",), ())
ALIKE = ("skew/back", "drift/slow", "flood", "malformed", "wrong-signature", "partial-send")
"""Faults that end in the same way as another fault of a clock, or another attack of a client."""
SAMPLE = [name for name in DISTURBANCES if name not in ALIKE]


def disturbed(name: str) -> Run:
    fields = DISTURBANCES[name]
    if not fields.startswith("kind"):
        fields = f'kind = "{name}"\n{fields}'
    timing = TIMES.get(name, 'at = "1s"\nfor = "1500ms"')
    faults = f"[[faults]]\n{fields}\n{timing}\n{ALONG.get(name, '')}"
    return Run(f"{LATER}{MALLORY}\n{faults}", settings=LOAD)


@cache
def undisturbed() -> Run:
    return Run(LATER + MALLORY, settings=LOAD)


def residue(run: Run) -> list[str]:
    """List the fault state that remains on hosts and links."""
    world = run.simulation.world
    found = ["clogs"] if world.network.transmission.clogs else []

    def look(host: SimHost) -> list[str]:
        if original_of(host.id) != host.id:  # A twin's host ends with its fault.
            return [f"{host.id}: up"] if host.up else []
        usual = {
            "rules": host.rules == {},
            "CPU": host.factor_ppm == PPM,
            "fsync": host.fsync_factor_ppm == PPM,
            "lies": not host.disk.lies,
            "tears": host.disk.tears is None,
            "watched": not host.disk_watched,
            "clock": host.clock is None,
            "paused": not host.paused,
            "down": host.up,
            "held down": not world.faults.processes.holds_down(host),
            "hostile": not world.faults.is_hostile(host),
            "handler": host.node is not None and host.handler == host.node.handle,
        }
        return [f"{host.id}: {what}" for what, ok in usual.items() if not ok]

    return found + [line for host in world.hosts[1:] for line in look(host)]


def test_every_temporary_fault_kind_has_a_healing_test() -> None:
    """Reconfigurations are permanent; ``test_membership`` covers them."""
    assert {name.partition("/")[0] for name in DISTURBANCES} | LASTING | {"diverge"} == set(FAULTS)


@pytest.mark.parametrize("name", sized(SAMPLE, DISTURBANCES))
def test_a_healed_fault_leaves_balances_and_vote_counts_as_in_a_fault_free_run(name: str) -> None:
    run, calm = disturbed(name), undisturbed()
    assert run.result.exit_code == ExitCode.OK, run.why()
    assert residue(run) == []
    executed = {id_: status.executed for id_, status in run.result.end.nodes.items()}
    assert set(executed.values()) == {run.result.height}
    # The same money in the same places, at every honest validator.
    wanted = next(iter(calm.result.end.ledgers.values())).balances
    for ledger in run.result.end.ledgers.values():
        assert run.without_paid_by("mallory", ledger.balances) == wanted
    assert_that_decisions_take_the_usual_votes(run, name)


def assert_that_decisions_take_the_usual_votes(run: Run, name: str) -> None:
    later = [block for block in run.result.chain if block.header.time_us >= LATER_US]
    assert len(later) > 10
    # No view changes any more: all in the one view that the fault left behind.
    assert {block.certificate.view for block in later} <= {run.result.end.nodes["v1"].view}
    votes = run.votes(LATER_US)
    voters = [id_ for id_, status in run.result.end.nodes.items() if status.active]
    assert len(voters) == (3 if name in ALONE else 4)
    for kind, each in {
        "pre-prepare": 1,
        "prepare": len(voters) - 1,
        "commit": len(voters),
    }.items():
        assert votes[kind] == each * len(later), (kind, votes)
    # A validator alone in a view change repeats its VIEW-CHANGE.
    assert votes["view-change"] <= 4 - len(voters)
    assert votes["new-view"] == 0
