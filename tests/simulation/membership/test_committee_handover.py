"""Rule 29: a returning node finds the committee after every member it knew was replaced."""

from typing import Any

import pytest

from chainsim.runs.build import Simulation, build
from nodes.client import Client
from nodes.observer import Observer
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

BASE = """
schema = 6
name = "everybody-left"
calendar.day = "20s"
duration = "60s"
validators = 4
observers = [{{ id = "n0" }}, {{ id = "n1" }}, {{ id = "n2" }}, {{ id = "n3" }}{observers}]

[consensus]
block_interval = "50ms"
checkpoint_interval = 2
window = 4
request_timeout = "500ms"
view_change_timeout = "500ms"
status_interval = "500ms"
signatures = "fast"

[genesis]
include = "cash"

[[workload]]
kind = "transfers"
arrivals = "even"
rate = "2/s"
stop = "{stop}"

[[faults]]
kind = "crash"
nodes = {gone}
at = "20s"
"""


def reconfigure(kind: str, node: str, at: int) -> str:
    return f'[[faults]]\nkind = "{kind}-validator"\nnode = "{node}"\nat = "{at}s"\n'


HANDOVER = "".join(
    reconfigure("add", f"n{i}", 2 + 4 * i) + reconfigure("remove", f"v{i}", 4 + 4 * i)
    for i in range(4)
)
"""n0 to n3 take over from v0 to v3, one after another: eight epochs."""


def away(node: str, until: int = 25, *, since: int = 1) -> str:
    return f'[[faults]]\nkind = "isolate"\nnode = "{node}"\nat = "{since}s"\nuntil = "{until}s"\n'


def played(
    more: str, *, observers: str = "", gone: tuple[str, ...] = ("v0", "v1", "v2"), stop: str = "30s"
) -> Simulation:
    """Run the handover scenario and assert that it passes."""
    text = BASE.format(observers=observers, gone=str(list(gone)).replace("'", '"'), stop=stop)
    simulation = build(load_text(text + HANDOVER + more), memoise=True)
    result = simulation.run()
    wrong: list[Any] = [line for line in (*result.checks, *result.expectations) if not line.ok]
    assert not wrong, wrong
    assert {"n0", "n1", "n2", "n3"} <= set(simulation.world.committee().ids)
    assert not {"v0", "v1", "v2", "v3"} & set(simulation.world.committee().ids)
    return simulation


def height(simulation: Simulation, node: str) -> int:
    return simulation.world.node(node).status()[2]  # type: ignore[union-attr]


def test_a_validator_replaced_while_isolated_catches_up() -> None:
    simulation = played(away("v3"))
    assert height(simulation, "v3") == height(simulation, "n0") > 50


def test_a_validator_removed_and_added_again_while_isolated_rejoins() -> None:
    """The validator knows only the genesis members, and is needed for a quorum."""
    more = (
        reconfigure("add", "again", 1)
        + away("again", 25, since=2)
        + reconfigure("remove", "again", 3)
    )
    more += (
        reconfigure("add", "again", 19) + '[[faults]]\nkind = "crash"\nnode = "n0"\nat = "26s"\n'
    )
    simulation = played(
        more, observers=', { id = "again" }', gone=("v0", "v1", "v2", "v3"), stop="35s"
    )
    assert height(simulation, "again") == height(simulation, "n1") > 50
    assert "again" in simulation.world.committee()


def test_an_observer_started_after_a_full_handover_catches_up() -> None:
    more = '[[faults]]\nkind = "late-start"\nnode = "auditor"\nat = "25s"\n'
    simulation = played(more, observers=', { id = "auditor" }', gone=("v0", "v1", "v2", "v3"))
    assert height(simulation, "auditor") == height(simulation, "n0") > 50


def test_a_light_observer_isolated_during_a_full_handover_catches_up() -> None:
    light = ', { id = "auditor", light = true, watch = ["dealer-a/cash"] }'
    simulation = played(away("auditor"), observers=light, gone=("v0", "v1", "v2", "v3"))
    auditor = simulation.world.node("auditor")
    assert isinstance(auditor, Observer)
    assert auditor.committee == simulation.world.committee()
    assert auditor.height > 50


def test_a_client_isolated_during_a_full_handover_finds_the_new_committee() -> None:
    simulation = played(away("dealer-a"), gone=("v0", "v1", "v2", "v3"))
    client = simulation.world.node("dealer-a")
    assert isinstance(client, Client)
    assert client.committee == simulation.world.committee()
    assert not client.outstanding
