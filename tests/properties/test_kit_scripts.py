"""Whatever a test does with the kit, its saved scenario gives the same digest."""

from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from chainsim.testing import Cluster, Injected, NotReached, WrongUse, cluster
from scenarios.faults.network import Mangle
from tests.cases import sized

pytestmark = pytest.mark.slow

Call = tuple[str, tuple[Any, ...], dict[str, Any]]
"""The name of a method of ``Player`` or else of ``Cluster``, with its arguments."""

NODES = st.sampled_from(("r0", "r1", "r2", "r3"))
TARGETS = NODES | st.just("primary")
DURATIONS = st.sampled_from(("1ms", "15ms", "40ms", "300ms", "1500ms"))
FAULTS = {"drop", "delay", "hold", "mangle", "crash", "restart", "isolate", "partition", "fault"}
FAULTS |= {"byzantine", "change_view"}
TYPES = {
    "pbft": ("pre-prepare", "prepare", "commit", "view-change", "new-view"),
    # QBFT also takes PBFT's names, which the kit and the loader must translate alike.
    "qbft": ("pre-prepare", "proposal", "prepare", "commit", "round-change"),
    "raft": ("append-entries", "request-vote"),
}


class Player:
    """Plays calls on a cluster. Its own methods are those that need more than plain arguments."""

    def __init__(self, kit: Cluster) -> None:
        self._kit = kit
        self._faults: list[Injected] = []
        self._labels = count()

    def play(self, call: Call) -> Any:
        name, arguments, fields = call
        method = getattr(self, name, None) or getattr(self._kit, name)
        if name in FAULTS:
            fields = fields | {"optional": True}  # many drawn faults touch nothing
        result = None
        with suppress(NotReached):  # the faults may have stopped the network
            result = method(*arguments, **fields)
        if isinstance(result, Injected):
            self._faults.append(result)
        return result

    def submit(self) -> None:
        self._kit.submit(f"request-{next(self._labels)}")

    def pay(self) -> None:
        self._kit.party("dealer-b", timeout="200ms").pay("1 PKR", to="dealer-c")

    def heal_one(self, position: int) -> None:
        if self._faults:
            with suppress(WrongUse):  # not every fault can be healed
                self._faults.pop(position % len(self._faults)).heal()

    def schedule(self, type_: str) -> None:
        rule = Mangle(type=type_, drop=True, at=self._kit.now_us + 5000, for_=90_000)
        self._kit.schedule(rule, optional=True)

    def by_function(self, period: int, rule: Call) -> Any:
        """Apply a rule to every ``period``-th message, through a function that has state."""
        name, _, fields = rule
        calls = count(1)
        return self.play((name, (lambda _: next(calls) % period == 0,), fields | {"nth": None}))

    def during(self, fault: Call, duration: str) -> None:
        with self.play(fault):
            self.submit()
            self._kit.run_for(duration)


def calls_of(name: str, *arguments: Any, optional: Any = None, **fields: Any) -> Any:
    """A strategy for calls of one method, from strategies for its arguments."""
    keywords = st.fixed_dictionaries(fields, optional=optional or {})
    return st.tuples(st.just(name), st.tuples(*arguments), keywords)


def operations(protocol: str) -> st.SearchStrategy[Call]:
    types = st.sampled_from((*TYPES[protocol], "request", "reply"))
    filters = {"to": TARGETS, "nth": st.integers(1, 3), "probability": st.just(0.5)}
    rules = st.one_of(
        calls_of("drop", types, optional=filters),
        calls_of("delay", types, optional=filters, by=DURATIONS),
        calls_of("hold", types, optional=filters),
        calls_of("hold", from_=NODES, optional={"view": st.integers(0, 1)}),
        calls_of("mangle", types, duplicate=st.just(2)),
        calls_of("mangle", types, replay=DURATIONS),
        calls_of("mangle", types, corrupt=st.just("epoch")),
        calls_of("mangle", types, hold_until=types),
    )
    healable = st.one_of(
        rules,
        calls_of("by_function", st.integers(1, 4), rules),
        calls_of("by_function", st.integers(1, 4), st.just(("hold", (), {}))),
        calls_of("crash", TARGETS, optional={"for_": DURATIONS}),
        calls_of("isolate", TARGETS),
        calls_of("partition", st.lists(NODES, min_size=1, max_size=2, unique=True)),
        calls_of("fault", st.sampled_from(("clog", "pause")), node=NODES),
        calls_of("fault", st.sampled_from(("slow", "slow-fsync")), node=NODES, factor=st.just(9.0)),
    )
    others = [
        calls_of("during", healable, DURATIONS),
        calls_of("schedule", types),
        calls_of("restart", TARGETS),
        calls_of("heal"),
        calls_of("heal_one", st.integers(0, 3)),
    ]
    if protocol != "raft":  # Raft leaves no view on request, and tolerates only crashes.
        others.append(calls_of("byzantine", st.just("r1"), st.just("silent")))
        others += [calls_of("change_view"), calls_of("change_view", NODES)]
    progress = st.one_of(
        calls_of("submit"),
        calls_of("pay"),
        calls_of("run_for", DURATIONS),
        calls_of("run_until", st.sampled_from(("executed", "final")), within=DURATIONS),
        calls_of("settle", DURATIONS),
        calls_of("result"),
    )
    # Equal odds for the groups, or the many kinds of faults would meet hardly any messages.
    return st.sampled_from((healable, st.one_of(others), progress)).flatmap(lambda group: group)


@pytest.mark.parametrize("protocol", TYPES)
@pytest.mark.filterwarnings("ignore:.*on simulated ordered or TCP links")
def test_the_saved_file_of_any_script_gives_its_digest(protocol: str, tmp_path: Path) -> None:
    @settings(max_examples=sized(6, 1000), deadline=None)
    @given(
        script=st.lists(operations(protocol), min_size=4, max_size=14),
        transport=st.sampled_from(("datagram", "ordered", "tcp")),
        seed=st.integers(1, 1000),
    )
    def check(script: list[Call], transport: str, seed: int) -> None:
        kit = cluster(protocol=protocol, seed=seed, settings={"network.transport": transport})
        player = Player(kit)
        for call in script:
            player.play(call)
        player.submit()
        kit.run_for("300ms")
        kit.save(tmp_path / "saved.toml")
        again = cluster(scenario=tmp_path / "saved.toml")
        again.run_for(f"{kit.now_us}us")
        assert again.digest == kit.digest

    check()
