"""The verb ``configure`` in whole runs and in the test kit, and networks that grow from one."""

import pytest

import chainsim
from chainsim.runs.build import build
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.support.text.refusals import refusal
from chainsim.testing import WrongUse, cluster
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, SeatDecided
from consensus.settings import Settings
from nodes.ledger.values.details import TOO_FEW_REMAIN
from nodes.ledger.values.receipts import EPOCH_END
from nodes.ledger.versions import LATEST_RULES
from scenarios.loader import load_text
from tests.cases import sized

pytestmark = pytest.mark.slow
both_protocols = pytest.mark.parametrize("protocol", ["pbft", "qbft"])
SECOND_US = 1_000_000

NETWORK = """
schema = 6
name = "retuned"
duration = "200s"
genesis.include = "cash"
consensus.signatures = "fast"
"""


def simulate(text, *settings):
    """Run a scenario. Return its result, its verbs' endings, and when each epoch ended."""
    recorder, endings, ends_us = Recorder(), [], {}

    def on_executed(record):
        if record.block and any(each.type == EPOCH_END for each in record.block.system_receipts):
            ends_us.setdefault(record.block.header.height, record.at_us)

    recorder.subscribe(SeatDecided, endings.append)
    recorder.subscribe(Executed, on_executed)
    result = build(load_text(NETWORK + text, overrides=settings), recorder).run()
    return result, endings, list(ends_us.values())


@pytest.mark.diagonal
@both_protocols
@pytest.mark.parametrize("timing", ["", 'at = "1s", ', 'at = "1s", wait = false, '])
def test_changes_keep_their_order_and_each_ends_with_its_epoch(protocol, timing):
    verbs = (
        'configure = { request_timeout = "3s" }',
        'admit = "east"',
        'configure = { leaders = ["east", "v1"] }',
        "configure = { block_max_txs = 7 }",
        'expel = "v0"',
    )
    steps = ", ".join(f"{{ {timing}{verb} }}" for verb in verbs)
    result, endings, ends_us = simulate(f"steps = [{steps}]", f"consensus.protocol={protocol}")
    assert result.ok
    seats = [ending.seat for ending in endings]
    assert seats == ["configured", "taken", "configured", "configured", "lost"]
    assert all(ending.at_us >= end_us for ending, end_us in zip(endings, ends_us, strict=True))


UPGRADE = """{ at = "3s", from = "v0", cosigners = ["v1", "v2"], tx = "RULES_UPGRADE", \
body = { version = 12 } },"""


@pytest.mark.parametrize(
    ("earlier", "wait", "passes"),
    [
        ("", "", True),
        ("", ", wait = true", False),
        ('{ at = "3s", by = "v1", configure = { block_max_txs = 7 }, wait = true },', "", False),
        (UPGRADE, "", False),
    ],
    ids=["payment", "wait", "settings", "upgrade"],
)
def test_a_timed_change_passes_an_open_payment_but_no_change_of_the_chain(earlier, wait, passes):
    text = f"""
    steps = [
      {{ at = "2s", pay = "1 PKR", from = "dealer-a", to = "dealer-b" }},
      {earlier}
      {{ at = "4s", configure = {{ request_timeout = "3s" }}{wait} }},
    ]
    faults = ["crash node=dealer-a at=1s for=20s"]
    """
    settings = (
        "clients.patience=60s",
        "duration=40s",
        f"genesis.rules_version={11 if earlier == UPGRADE else LATEST_RULES}",
    )
    result, endings, _ = simulate(text, *settings)
    assert (endings[-1].at_us < 21 * SECOND_US) == passes
    assert [check.name for check in result.checks if not check.ok] == []


def test_a_change_overtakes_an_admission_that_is_stuck():
    result, endings, _ = simulate("""
    steps = [
      { at = "1s", admit = "east", expect_code = "E_DEADLINE" },
      { at = "2s", configure = { request_timeout = "3s" } },
    ]
    faults = [{ kind = "isolate", node = "east", at = "0s" }]
    """)
    assert [ending.seat for ending in endings] == ["configured", "none"]
    assert endings[0].at_us < 15 * SECOND_US
    assert result.ok


@pytest.mark.parametrize(("setting", "patience_s"), [("seed=1", 30.1), ("clients.patience=4s", 4)])
def test_the_dispatchers_times_follow_the_settings(setting, patience_s):
    simulation = build(load_text(NETWORK, overrides=[setting]), Recorder())
    times = ResponseTimes(simulation.world.settings)
    times.follow(Settings(request_timeout_us=10 * SECOND_US))
    assert (times.answer_us, times.patience_us) == (10_100_000, round(patience_s * SECOND_US))


def test_others_wait_longer_for_a_late_candidate_after_the_timeouts_were_raised():
    _, endings, _ = simulate("""
    steps = [
      { at = "1s", configure = { request_timeout = "10s" } },
      { at = "10s", admit = "east", expect_code = "E_DEADLINE" },
      { at = "11s", configure = { block_max_txs = 5 } },
    ]
    faults = [{ kind = "isolate", node = "east", at = "0s" }]
    """)
    assert [ending.seat for ending in endings] == ["configured", "configured", "none"]
    assert endings[1].at_us > 40 * SECOND_US


@pytest.mark.usefixtures("without_summary_runs")
@pytest.mark.parametrize("protocol", sized(["pbft"], ["pbft", "qbft"]))
def test_a_party_of_the_kit_changes_settings_and_the_saved_run_repeats(protocol, tmp_path):
    c = cluster(protocol=protocol)
    c.crash("r0")
    result = c.party("r1").configure(request_timeout="5s", leaders=["r3", "r2"])
    assert (result.ok, result.detail) == (True, "the new settings are in force")
    assert c.leader in ("r2", "r3")
    assert c.party("r1").admit("r4").ok
    with pytest.warns(chainsim.ScenarioWarning, match="only r4 may lead"):
        assert c.party("r1").configure(leaders="r4").ok
    assert c.leader == "r4"
    assert c.party("r1").configure(leaders="all").ok
    c.run_for("1s")
    c.save(tmp_path / "saved.toml")
    with pytest.warns(chainsim.ScenarioWarning, match="only r4 may lead"):
        assert chainsim.run(tmp_path / "saved.toml").digest == c.result().digest


@pytest.mark.parametrize(
    ("protocol", "settings", "words"),
    [
        ("pbft", {"leaders": ["r9"]}, "unknown validator"),
        ("pbft", {"leaders": []}, "at least one"),
        ("pbft", {"timeout": "5s"}, "unknown field"),
        ("pbft", {}, "expected one of"),
        ("raft", {"request_timeout": "5s"}, "raft can't"),
        ("besu", {"leaders": "all"}, "Besu"),
        ("besu", {"block_interval": "10us"}, "max_build_percent"),
    ],
)
def test_the_kit_refuses_a_wrong_change_before_it_is_sent(protocol, settings, words):
    c = cluster(protocol=protocol)
    with pytest.raises(WrongUse, match=words):
        c.party("r1").configure(**settings)
    assert c.party("dealer-a").pay("5.00 PKR", to="dealer-b").ok


def test_a_refused_admission_names_the_rules_under_which_a_small_network_grows():
    assert "rules version 12" in refusal("E_QUORUM", TOO_FEW_REMAIN.text(count=2))
    assert "rules version 12" not in refusal("E_QUORUM", TOO_FEW_REMAIN.text(count=3))


def test_a_typed_change_first_upgrades_older_rules():
    # Old version: the verb needs rules version 12.
    c = cluster(scenario=load_text(NETWORK + "genesis.rules_version = 11"))
    assert c.party("v1").configure(leaders=["v2", "v3"]).ok
    assert c.leader == "v2"


@pytest.mark.diagonal
@both_protocols
@pytest.mark.parametrize("crashed", ["", "v0", "second"])
def test_a_network_of_one_validator_grows_to_four(protocol, crashed):
    text = """
    validators = 1
    steps = [{ at = "1s", admit = "second" }, { admit = "third" }, { admit = "fourth" }]
    workload = [{ kind = "transfers", rate = "2/s", start = "500ms", stop = "10s" }]
    """
    if crashed:
        text += f'faults = [{{ kind = "crash", node = "{crashed}", at = "1.4s", for = "3s" }}]'
    result, endings, _ = simulate(text, f"consensus.protocol={protocol}")
    assert [ending.seat for ending in endings] == ["taken"] * 3
    assert result.ok


@both_protocols
def test_faults_add_validators_to_a_network_of_one(protocol):
    text = """
    validators = 1
    observers = [{ id = "a" }, { id = "b" }]
    faults = [
      { kind = "add-validator", node = "a", at = "2s" },
      { kind = "add-validator", node = "b", at = "12s" },
    ]
    """
    result, _, ends_us = simulate(text, f"consensus.protocol={protocol}")
    assert (result.ok, len(ends_us)) == (True, 2)


@both_protocols
def test_a_cluster_of_one_grows_but_cannot_shrink_below_four(protocol):
    c = cluster(1, protocol=protocol)
    for node in ("r1", "r2", "r3"):
        assert c.party("r0").admit(node).ok
        assert c.party("r0").expel(node).code == "E_QUORUM"
    c.crash("r0")
    assert c.party("dealer-a").pay("5.00 PKR", to="dealer-b").ok


GROWN = """
validators = [{ id = "a" }]
faults = ["crash node=a at=25s"]
steps = [
  { at = "1s", admit = "b" }, { admit = "c" }, { admit = "d" },
  { at = "60s", configure = { block_max_txs = 7 }, by = "d" VIA },
]
"""


@pytest.mark.diagonal
@both_protocols
@pytest.mark.parametrize("via", ["", ', via = "c"'])
def test_a_client_that_knows_only_the_dead_founder_loses_one_timeout_at_most(protocol, via):
    settings = f"consensus.protocol={protocol}", "consensus.request_timeout=5s"
    result, endings, _ = simulate(GROWN.replace("VIA", via), *settings)
    assert result.ok
    assert endings[-1].seat == "configured"
    assert endings[-1].at_us < 90 * SECOND_US
