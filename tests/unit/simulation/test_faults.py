"""The structs of faults: what they refuse, and the primitives that they ask for."""

from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from scenarios.faults import FAULTS, Fault
from scenarios.faults.base import When
from scenarios.faults.byzantine import ByzantineFault as Liar
from scenarios.faults.clock import Drift, Jump, Skew
from scenarios.faults.network import Isolate, Link, Partition, Priorities
from scenarios.faults.primitives import Cut, Down, Primitive, Slow
from scenarios.faults.process import Crash, Restart, SlowCpu


def test_fault_registry_is_keyed_by_kind() -> None:
    for kind, struct in FAULTS.items():
        assert struct.__struct_config__.tag_field == "kind"
        assert struct.__struct_config__.tag == kind


def test_fault_fields_may_use_python_keywords_in_scenario_files() -> None:
    names = {field.encode_name for field in msgspec.structs.fields(Link)}
    assert {"from", "to", "for", "at", "until", "every", "when"} <= names


@pytest.mark.slow
def test_fault_types_can_be_inspected_for_the_schema() -> None:
    for struct in FAULTS.values():
        assert msgspec.json.schema(struct)["$defs"]


@pytest.mark.parametrize(
    ("make", "says"),
    [
        (lambda: Crash(node="a"), "fields `at` and `when`"),
        (lambda: Crash(at=1, when=When(event="prepared"), node="a"), "fields `at` and `when`"),
        (lambda: Crash(at=1), "fields `node` and `nodes`"),
        (lambda: Crash(at=1, node="a", nodes=("b",)), "fields `node` and `nodes`"),
        (lambda: Crash(at=1, for_=1, until=5, node="a"), "combined only with `every`"),
        (lambda: Crash(at=5, until=5, node="a"), "later than `at`"),
        (lambda: Crash(at=5, for_=0, node="a"), "`for` must be above zero"),
        (lambda: Crash(at=5, every=10, node="a"), "`every` requires `for`"),
        (lambda: Crash(at=5, every=10, for_=10, node="a"), "shorter than `every`"),
        (lambda: Crash(at=5, every=0, for_=1, node="a"), "`every` must be above zero"),
        (lambda: Crash(when=When(event="height"), every=5, for_=1, node="a"), "requires `at`"),
        (lambda: Restart(at=5, for_=5, node="a"), "`downtime` instead of `for`"),
        (lambda: Restart(at=5, until=9, node="a"), "`until` only with `every`"),
        (lambda: Restart(at=5, downtime=0, node="a"), "`downtime` must be above zero"),
        (lambda: Restart(at=5, downtime=9, every=9, node="a"), "shorter than `every`"),
        (lambda: SlowCpu(at=5, node="a", factor=0), "`factor` must be above zero"),
        (lambda: Skew(node="a", by=0), "`by` must not be zero"),
        (lambda: Jump(node="a", by=0, at=1), "`by` must not be zero"),
        (lambda: Drift(node="a", rate=1_000_000), "and not 1"),
        (lambda: Drift(node="a", rate=9_999), "between 0.01 and 100"),
        (lambda: Partition(at=5, groups=()), "at least one group"),
        (lambda: Priorities(at=5, order=("a",), step=1), "at least two nodes"),
        (lambda: Priorities(at=5, order=("a", "b", "a"), step=1), "names a node twice"),
        (lambda: Priorities(at=5, order=("a", "b"), step=0), "`step` must be above zero"),
        (lambda: Priorities(at=5, order=("a", "b"), step=1, changes=(0,)), "at least 1"),
        (lambda: Liar(node="a", behaviour="mutate-round", field="colour"), "must be one of"),
        (lambda: Liar(node="a", behaviour="twins", groups=(("b",),) * 3), "groups for each view"),
        (lambda: Partition(at=5, groups=(("a",), ())), "none may be empty"),
        (lambda: Partition(at=5, groups=(("a",), ("b", "a"))), "nodes twice: a"),
        (lambda: Partition(at=5, groups=(("a",),), bridge=("a",)), "nodes twice: a"),
        (lambda: Link(at=5, loss=1), "`to`, or both"),
        (lambda: Link(at=5, to="a"), "at least one of the fields loss"),
    ],
)
def test_inconsistent_fault_fields_are_rejected(make: Callable[[], Fault], says: str) -> None:
    with pytest.raises(ValueError, match=says):
        make()


@pytest.mark.parametrize(
    ("fault", "primitives"),
    [
        (Crash(at=1, node="a"), [Down(nodes=("a",))]),
        (Crash(at=1, nodes=("a", "b"), mode="amnesia"), [Down(nodes=("a", "b"), mode="amnesia")]),
        (Restart(at=1, node="a"), [Down(nodes=("a",), mode="restart")]),
        (SlowCpu(at=1, node="primary", factor=5), [Slow(nodes=("primary",), factor_ppm=5)]),
        (
            Isolate(at=1, node="a"),
            [Cut(sources=("a",), targets=("*",)), Cut(sources=("*",), targets=("a",))],
        ),
    ],
)
def test_each_fault_expands_to_the_expected_primitives(
    fault: Fault, primitives: list[Primitive]
) -> None:
    assert list(fault.primitives()) == primitives


def test_fault_lists_its_node_selectors_for_validation() -> None:
    wanted: list[tuple[Any, tuple[str, ...]]] = [
        (Partition(at=1, groups=(("a",), ("b", "c")), bridge=("d",)), ("a", "b", "c", "d")),
        (Link(at=1, from_="a", to=("b", "role:bank"), loss=1), ("a", "b", "role:bank")),
        (Isolate(at=1, nodes=("random:f", "x.desk")), ("random:f", "x.desk")),
    ]
    for fault, selectors in wanted:
        assert fault.selectors() == selectors
