"""The dashboard's status lines, read from the screen and compared with the simulation's state."""

from __future__ import annotations

import pytest

from chainsim.dashboard.app import App
from chainsim.dashboard.panels.headline import summarise_roles
from chainsim.results.validators.coalitions import smallest
from consensus.types import quorum_size, weak_quorum_size
from scenarios.loader import load
from tests.unit.dashboard.support import label, live, screen, until

FAST = ("consensus.signatures=fast",)
MOMENTS = {
    "cascading-primary-crashes": range(2_000_000, 14_000_000, 400_000),
    "partition-heal": range(4_000_000, 14_000_000, 500_000),
    "asymmetric-cut": range(2_000_000, 9_000_000, 500_000),
    "equivocating-primary": range(1_000_000, 6_000_000, 500_000),
}
"""Scenario -> virtual times at which the screen is read."""


def named(out: str, state: str) -> set[str]:
    """The nodes that the OUT line lists with ``state``."""
    parts = [part.strip() for part in out.split(";")]
    return {
        id_.strip()
        for part in parts
        if part.endswith(state)
        for id_ in part.removesuffix(state).split(",")
    }


@pytest.mark.slow
@pytest.mark.parametrize("name", MOMENTS)
def test_status_lines_match_the_simulation_state(name: str) -> None:
    app = App(live(load(name, FAST)), 1_000)
    seen: set[str] = set()
    for at_us in MOMENTS[name]:
        until(app.run, at_us)
        text = screen(app, 160, 40)
        world = app.run.simulation.world
        hosts = world.validators
        n = len(hosts)
        statuses = {h.id: h.node.status() for h in hosts if h.node is not None}  # type: ignore[attr-defined]
        # Primary or view change.
        changing = [id_ for id_, (view, active, *_) in statuses.items() if not active]
        if label(text, "PRIMARY"):
            assert f"★ {world.primary().id} " in label(text, "PRIMARY")
            assert len(changing) < n
            seen.add("primary")
        else:
            words = label(text, "VIEWS")
            wanted = max(view for view, active, *_ in statuses.values() if not active)
            assert words.startswith(f"⟳ changing to view {wanted}: ")
            assert "not executed in time" in words or "NEW-VIEW" in words or "changed view" in words
            assert len(changing) >= min(weak_quorum_size(n), len(statuses))
            seen.add("view change")
        # Faulty validators.
        out = label(text, "OUT")
        down = {host.id for host in hosts if not host.up}
        assert named(out, " DOWN") == down
        links = {h.id: {o.id for o in hosts if h.rules.get(o.instance)} for h in hosts}
        cut = any(links.values())
        assert ("CUT OFF" in out) == (cut and len(down) < n)
        assert ("none" in out) == (not down and not cut and "BYZANTINE" not in out)
        # Quorum margin.
        byzantine = {host.id for host in hosts if world.faults.is_hostile(host)}
        assert named(out, " BYZANTINE") == byzantine - down
        left = n - len(down | byzantine)
        if not cut and left >= quorum_size(n):
            more = left - quorum_size(n) + 1
            plural = "failure halts" if more == 1 else "failures halt"
            assert f"{more} more {plural} it" in label(text, "QUORUM")
        elif not cut and left + len(byzantine - down) < quorum_size(n):
            assert label(text, "QUORUM").startswith("HALTED")
            seen.add("halted")
        # Money.
        if app.scene().market.held:
            assert label(text, "MONEY").endswith(" waiting; balances are safe")
        else:
            assert label(text, "MONEY").startswith("✓ safe")
    assert "primary" in seen
    if name == "cascading-primary-crashes":
        assert {"view change", "halted"} & seen


@pytest.mark.slow
def test_money_line_reports_a_safety_violation() -> None:
    app = App(live(load("amnesia-beyond-f", FAST)), 1_000)
    until(app.run, 12_000_000)
    text = screen(app, 120, 40)
    assert label(text, "MONEY").startswith("✗ NOT SAFE: ")
    assert "agreement violated" in label(text, "MONEY")
    assert "─ Properties: " in text
    assert "VIOLATED" in text
    app.run.model.money.total["PKR"] += 1  # corrupt the books directly
    assert "supply of PKR unequal" in screen(app, 120, 40)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("at_us", "wanted"),
    [
        (1_000_000, "7 of 7, 5 needed; 3 more halt it: any 3, or exchange + any other role"),
        (7_000_000, "6 of 7, 5 needed; 2 more halt it: any 2, or exchange alone"),
    ],
)
def test_quorum_line_fits_the_halting_roles_into_80_columns(at_us: int, wanted: str) -> None:
    app = App(live(load("sovereign-day", FAST)), 1_000)
    until(app.run, at_us)
    assert label(screen(app, 80, 24), "QUORUM") == wanted


@pytest.mark.parametrize(
    ("roles", "needed", "words"),
    [
        ("exchange exchange bank ministry", 2, "exchange alone, ministry + bank"),
        ("exchange exchange bank ministry other", 3, "exchange + any other role"),
        ("exchange exchange bank bank ministry", 4, "exchange + bank"),
    ],
)
def test_halting_roles_are_summarised_as_singles_and_pairs(
    roles: str, needed: int, words: str
) -> None:
    assert summarise_roles(smallest(roles.split(), needed), set(roles.split())) == words
