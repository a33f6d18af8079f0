"""The dashboard's tiles and notes, read from the screen and compared with the simulation."""

import re

import pytest

from chainsim.dashboard.app import App
from consensus.types import quorum_size, weak_quorum_size
from scenarios.loader import load
from tests.cases import sized
from tests.unit.dashboard.support import (
    cause,
    first_line,
    in_view,
    label,
    live,
    screen,
    table_row,
    tile,
    until,
)

FAST = ("consensus.signatures=fast",)
MOMENTS = {
    "cascading-primary-crashes": range(2_000_000, 14_000_000, sized(800_000, 400_000)),
    "partition-heal": range(4_000_000, 14_000_000, sized(1_000_000, 500_000)),
    "asymmetric-cut": range(2_000_000, 9_000_000, 500_000),
    "equivocating-primary": range(1_000_000, 6_000_000, 500_000),
}
"""Scenario -> virtual times at which the screen is read."""


def named(sentences: str, predicate: str) -> set[str]:
    """The validators that are the subject of the sentences with this predicate."""
    subjects = re.findall(rf"([^.;:]*) (?:is|are|has|have) {predicate}", sentences)
    return set(re.findall(r"v\d+", " ".join(subjects)))


@pytest.mark.slow
@pytest.mark.parametrize("name", MOMENTS)
def test_status_lines_match_the_simulation_state(name: str) -> None:
    app = in_view(App(live(load(name, FAST)), 1_000), "consensus")
    app.press("v")
    seen: set[str] = set()
    for at_us in MOMENTS[name]:
        until(app.run, at_us)
        text = screen(app, 160, 48)
        world = app.run.simulation.world
        hosts = world.validators
        n = len(hosts)
        statuses = {h.id: h.node.status() for h in hosts if h.node is not None}  # type: ignore[attr-defined]
        # Primary or view change.
        changing = [id_ for id_, (view, active, *_) in statuses.items() if not active]
        now = label(text, "NOW")
        if " leads " in now:
            assert now.startswith(f"{world.primary().id} leads ")
            assert len(changing) < n
            seen.add("primary")
        else:
            wanted = max(view for view, active, *_ in statuses.values() if not active)
            assert re.match(rf"A view change is under way: .* wants? view {wanted}, ", now)
            assert len(changing) >= min(weak_quorum_size(n), len(statuses))
            seen.add("view change")
        # Faulty validators.
        health = first_line(text)
        down = {host.id for host in hosts if not host.up}
        cut = any(host.rules.get(other.instance) for host in hosts for other in hosts)
        assert {host.id for host in hosts if table_row(text, host.id)[0] == "down"} == down
        assert bool(re.search("cut off|side of", text)) == (cut and len(down) < n)
        assert named(cause(text).removeprefix("No quorum:"), "down") == down
        if down or cut:
            assert health.startswith(("DEGRADED", "STOPPED"))
        # Quorum margin.
        byzantine = {host.id for host in hosts if world.faults.is_hostile(host)}
        assert set(re.findall(r"v\d+", label(text, "ATTACK"))) == byzantine
        left = n - len(down | byzantine)
        if not cut and left >= quorum_size(n):
            more = left - quorum_size(n) + 1
            assert f"{more} more failure" in tile(text, "quorum")
        elif not cut and left + len(byzantine - down) < quorum_size(n):
            assert tile(text, "quorum").startswith("LOST")
            seen.add("halted")
        # Money.
        is_waiting = any(item.rows for item in app.scene().market.held)
        figure = ".* waiting" if is_waiting else "nothing overdue"
        assert re.match(f"SAFE; {figure};", tile(text, "money"))
    assert "primary" in seen
    if name == "cascading-primary-crashes":
        assert {"view change", "halted"} & seen


@pytest.mark.slow
def test_money_line_reports_a_safety_violation() -> None:
    app = in_view(App(live(load("amnesia-beyond-f", FAST)), 1_000), "consensus")
    until(app.run, 12_000_000)
    text = screen(app, 120, 40)
    assert tile(text, "money").startswith("NOT SAFE; ")
    assert re.search(r"agreement.* violated", label(text, "MONEY"))
    assert "─ Checks: " in text
    assert "VIOLATED" in text
    app.run.model.money.total["PKR"] += 1  # corrupt the books directly
    assert "balances of PKR don't add up" in screen(app, 120, 40)
