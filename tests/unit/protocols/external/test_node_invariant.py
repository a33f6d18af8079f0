"""The invariant of a ``Node`` class: the nodes that it sees, and the ways in which it fails."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from chainsim.testing import CheckFailed, Cluster, cluster
from chainsim.users_protocols.external.child import TIMEOUT_VARIABLE, ChildFailure
from chainsim.users_protocols.external.node_class import greeting_of
from consensus.errors import ConfigurationError
from tests.unit.cli.conftest import Chainsim, chainsim
from tests.unit.protocols.external.counting_nodes import Counting, StartsOnce

pytestmark = pytest.mark.slow

__all__ = ["chainsim"]


def stating(invariant: Callable[[Any], object], monkeypatch: pytest.MonkeyPatch) -> Cluster:
    monkeypatch.setattr(StartsOnce, "invariant", staticmethod(invariant))
    return cluster(protocol=StartsOnce)


def test_a_violation_is_reported_once_with_the_authors_message() -> None:
    c = cluster(protocol=StartsOnce)
    c.run_for("1s")
    c.check("invariant")
    c.crash("r2", for_="1s")
    c.run_for("3s")
    with pytest.raises(CheckFailed, match=r"(?m)invariant: at 2\S* s, node r2: r2 has {\w+}$"):
        c.check("invariant")


def test_a_violation_omits_the_explanation_that_pytest_adds(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def invariant(nodes: list[Counting]) -> None:
        assert len(nodes) < 4, "too many"

    c = stating(invariant, monkeypatch)
    c.run_for("1ms")
    with pytest.raises(CheckFailed, match=r"(?m): too many$"):
        c.check("invariant")


def test_a_class_without_an_invariant_does_not_list_the_check() -> None:
    c = cluster(protocol=Counting)
    c.run_for("1s")
    assert "invariant" not in [check.name for check in c.result().checks]


def test_crashed_nodes_and_twins_are_absent(monkeypatch: pytest.MonkeyPatch) -> None:
    seen = []
    c = stating(lambda nodes: seen.append([(node.id, node.starts) for node in nodes]), monkeypatch)
    c.byzantine("r1", "twins", optional=True)  # the twins need only exist
    c.run_for("1s")
    c.crash("r0", for_="2s")
    c.run_for("1s")
    assert seen[-1] == [("r2", 1), ("r3", 1)]
    c.run_for("2s")
    assert seen[-1] == [("r0", 2), ("r2", 1), ("r3", 1)]


def bare_assertion(_nodes: object) -> None:
    raise AssertionError


@pytest.mark.parametrize(
    ("invariant", "message"),
    [(lambda nodes: len(nodes) < 4, "returned False"), (bare_assertion, "raise AssertionError")],
)
def test_a_violation_needs_no_message(
    invariant: Callable[[Any], object], message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    c = stating(invariant, monkeypatch)
    c.run_for("1s")
    with pytest.raises(CheckFailed, match=message):
        c.check()


@pytest.mark.parametrize(
    ("invariant", "message"),
    [
        (lambda nodes: nodes[9], r"(?s)IndexError in its invariant.*nodes\[9\]"),
        (lambda _nodes: "two leaders", "type str from its invariant. Use assert"),
        (lambda nodes: nodes[0].store(1), "can act only inside its own handlers"),
        (lambda _nodes: any(zero for zero in iter(int, 1)), "invariant. Look for a loop"),
    ],
)
def test_a_broken_invariant_is_an_error_and_no_verdict(
    invariant: Callable[[Any], object], message: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(TIMEOUT_VARIABLE, "0.5")
    with pytest.raises(ChildFailure, match=message):
        stating(invariant, monkeypatch).run_for("1s")


@pytest.mark.parametrize("method", [lambda _self: None, lambda _self, _nodes: None])
def test_an_invariant_that_is_an_instance_method_is_refused(method: object) -> None:
    with pytest.raises(ConfigurationError, match="@classmethod"):
        greeting_of(type("Wrong", (Counting,), {"invariant": method}))


def test_a_sweep_finds_shrinks_and_replays_a_violation(chainsim: Chainsim) -> None:
    Path("idle.toml").write_text(
        'name = "idle"\nduration = "3s"\nvalidators = 4\nexpect.liveness = "ignore"\n'
        f'consensus.protocol = "{StartsOnce.__module__}:StartsOnce"\n'
    )
    sweep = chainsim("explore", "idle.toml", "--kinds", "crash", "--jobs", "1", "--stop-on-failure")
    assert sweep.returncode == 3, sweep.stdout + sweep.stderr
    (smallest,) = Path("runs").glob("*/smallest.toml")
    for done in (
        chainsim("run", str(smallest)),
        chainsim("replay", str(smallest.parent), "--timeline"),
    ):
        assert "{restarted}" in done.stdout, done.stdout + done.stderr
