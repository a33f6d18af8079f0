"""A fault means the same in an option, a file, the prompt and the test kit."""

import shlex
from functools import cache

import pytest

import chainsim as api
from chainsim.dashboard.actions.commands import execute
from chainsim.runs.build import build
from chainsim.support.change_options import OPTIONS
from chainsim.support.exit_codes import Refused
from chainsim.testing import WrongUse, cluster
from chainsim.trace.records import MessageMoved
from scenarios.faults import FAULTS
from scenarios.faults.membership import VERB_OF
from scenarios.loading.reading.applied_changes import example
from scenarios.loading.reading.fault_line import stated_fault_table
from scenarios.syntax.changes import Purpose
from scenarios.syntax.toml_writer import to_inline_toml
from tests.cases import sized
from tests.options import api_load, load
from tests.unit.dashboard.support import live, until

END_US = sized(5_500_000, 19_000_000)
"""The faults begin at 5 s, and most end at 15 s."""
QUICK = ["consensus.signatures=fast", "workload[0].arrivals=even"]
LATE_LOAD = sized(["workload[0].start=4s"], [])
KINDS = [kind for kind in FAULTS if kind not in VERB_OF]
ALIKE = {
    *("double-spend", "malformed", "wrong-signature", "partial-send", "flood"),  # as replay
    *("skew", "jump"),  # as drift
    *("lost-fsync", "slow-fsync"),  # as torn-write
}
"""The kinds that enter a running network in the same way as another kind."""


def typed(*settings):
    """The sandbox as it is after a typed command, without its shipped expectations."""
    return load("sandbox", settings, purpose=Purpose.TYPED)


def digest_of(scenario):
    run = build(scenario)
    run.world.run(END_US)
    return run.recorder.digest()


@cache
def without_faults(*settings):
    """The scenario and its digest, which most kinds of fault share."""
    scenario = typed(*settings)
    return scenario, digest_of(scenario)


def example_of(kind):
    """The help's example of a fault: its text, and the settings that it needs."""
    _, line, *size = shlex.split(example(kind, OPTIONS))
    settings = [*QUICK, *LATE_LOAD, *(["=".join(size)] if size else [])]
    if "at=" not in line and kind != "stage":  # the interfaces differ in their default time
        line += " at=5s"
    return line, settings


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_example_of_the_help_is_the_same_fault_as_a_table_a_text_and_an_option(kind):
    line, settings = example_of(kind)
    in_file = typed(*settings, f"faults=[{to_inline_toml(stated_fault_table(line))}]")
    assert typed(*settings, f"--fault={line}").faults == in_file.faults
    assert typed(*settings, f"faults=[{to_inline_toml(line)}]").faults == in_file.faults


@pytest.mark.slow
@pytest.mark.parametrize("kind", sized([kind for kind in KINDS if kind not in ALIKE], KINDS))
def test_example_of_the_help_gives_the_same_run_everywhere(kind):
    line, settings = example_of(kind)
    table = stated_fault_table(line)
    base, base_digest = without_faults(*settings)
    in_file = typed(*settings, f"faults=[{to_inline_toml(table)}]")

    prompt, kit = live(base), cluster(scenario=base)
    if kind not in ("stage", "late-start"):  # these two begin at time 0
        until(prompt, 1_000_000)
        kit.run_for("1s")
    execute(prompt, line, "ministry")
    until(prompt, END_US)
    # Alone, these three have no effect, because they need a crash.
    kit.fault(**table, optional=kind in ("lost-fsync", "torn-write", "bit-rot"))
    kit.run_for(END_US - kit.now_us)

    assert prompt.simulation.recorder.digest() == kit.digest == digest_of(in_file)
    assert kit.digest != base_digest


@pytest.mark.parametrize(
    ("kind", "fields"),
    [
        ("link", {"loss": 1.0}),
        ("flapping", {"down": "9s", "up": "1s"}),
        ("mangle", {"drop": True}),
    ],
)
def test_node_of_a_link_fault_means_its_links_in_both_directions(kind, fields):
    network = cluster(4, messages=True)
    network.fault(kind, node="v2", **fields)
    network.submit("payment")
    network.run_for("1s")
    moves = [record for record in network.records if isinstance(record, MessageMoved)]
    lost = {(move.node, move.peer) for move in moves if move.cause == kind}
    assert {("r0", "r2"), ("r2", "r0")} <= lost
    assert all("r2" in link for link in lost)
    assert network.final == ("payment",)


def test_clogged_node_catches_up_when_the_fault_ends():
    network = cluster(4)
    network.fault("clog", node="r2", for_="300ms")
    network.submit("payment")
    network.run_for("290ms")
    assert network.heights == {"r0": 1, "r1": 1, "r2": 0, "r3": 1}
    network.run_for("100ms")
    assert network.heights["r2"] == 1


@pytest.mark.slow
def test_message_between_two_named_nodes_is_hit_once():
    def delayed(**ends):
        network = cluster(4)
        network.delay("50ms", "prepare", **ends)
        network.submit("payment")
        network.run_until("final")
        return network.now_us

    assert delayed(node="all") == delayed()


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"kind": "link", "loss": 0.1}, "expected the field `node`, or `from`, `to`, or both"),
        ({"kind": "clog", "node": "r1", "to": "r2"}, "`node` means both directions"),
        ({"kind": "flapping", "node": "r1", "down": "1s", "up": "1s", "one_way": True}, "one_way"),
        ({"kind": "partition", "groups": [["r1"], ["v1"]]}, "names these nodes twice: r1"),
        ({"kind": "crash", "nodes": ["2"]}, '"random:2"'),
        ({"kind": "loss"}, 'it is a field of "link"'),
    ],
)
def test_unclear_fault_is_refused(fields, message):
    with pytest.raises(WrongUse, match=message):
        cluster(4).fault(**fields)


@pytest.mark.parametrize(
    ("override", "kind"),
    [
        ('faults=[{kind="loss"}]', "link"),
        ('faults=[{kind="kill"}]', "crash"),
        ("--fault=bandwidth 1Mbit/s", "link"),
        ('workload=[{kind="csv"}]', "log"),
    ],
)
def test_unknown_kind_that_is_a_field_or_a_synonym_names_the_real_one(override, kind):
    with pytest.raises(Refused, match=f'(it is a field of|the kind for that is) "{kind}"'):
        api_load("sandbox", [override])


def test_prompt_names_the_fault_that_has_an_unknown_command_as_a_field():
    with pytest.raises(Refused, match='it is a field of "link"'):
        execute(live(), "reorder 10%", None)


@pytest.mark.slow
def test_quorum_of_a_cluster_follows_its_protocol_its_setting_and_its_members():
    assert cluster(5, protocol="raft").quorum == 3
    assert cluster(6, quorum=3).quorum == 3
    network = cluster(5)
    assert network.quorum == 4
    network = cluster(scenario=typed("--validators=5", *QUICK))
    network.fault("remove-validator", node="Exchange B")
    network.run_for("20s")
    assert network.quorum == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    "line",
    [
        "crash at=1s for=1s",
        "partition at=1s",
        "equivocate v1 at=1s",
        "change-view when=prepared",
        "link to=v1 loss=50% at=00:00:30 until=00:01",
    ],
)
def test_python_takes_the_text_of_the_option(line):
    expected = load("sandbox", [f"--fault={line}"]).faults
    assert api.load("sandbox", {"faults": line}).faults == expected
    assert api.load({"extends": "sandbox", "name": "text", "faults": [line]}).faults == expected
    for method in ("fault", "schedule"):
        kit = cluster(scenario="sandbox")
        getattr(kit, method)(line, optional=True)  # the cluster is only read
        assert kit.scenario.faults == expected


@pytest.mark.slow
def test_settings_and_arguments_complete_the_text_of_a_fault():
    (fault,) = api.load("sandbox", {"faults": ["crash v1"], "faults[0].for": "2s"}).faults
    kit = cluster(scenario="sandbox")
    kit.fault("crash v1", at="5s", for_="2s")
    kit.run_for("5s")
    assert kit.scenario.faults == (fault,)
    assert (fault.at, fault.for_) == (5_000_000, 2_000_000)


@pytest.mark.parametrize(
    ("line", "hint"),
    [("crsh v1", '"crash"'), ("crash fr=1s", '"for"'), ("crash at=25:61", r"\.at:")],
)
def test_a_mistake_in_the_text_of_a_fault_is_refused(line, hint):
    with pytest.raises(Refused, match=hint):
        api.load("sandbox", {"faults": [line]})
    with pytest.raises(WrongUse, match=hint):
        cluster().fault(line)
