"""Building and running scenarios: expectations and exit codes."""

from functools import cache

import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.results.history.receipts import receipts_of
from chainsim.runs.build import build
from chainsim.simulation.status import Progress
from chainsim.support.exit_codes import ExitCode
from scenarios.loader import ScenarioErrors, load_text, resolved_toml
from tests.unit.scenarios.small_scenarios import short_run

pytestmark = pytest.mark.slow

BASE = """
name = "small"
duration = "20s"
validators = 4
[consensus]
signatures = "fast"
request_timeout = "500ms"
view_change_timeout = "500ms"
[network]
latency = { kind = "constant", value = "5ms" }
[[workload]]
kind = "transfers"
rate = "10/s"
stop = "3s"
"""
CRASH = '[[faults]]\nkind = "crash"\nnode = "v0"\nat = "2s"\nfor = "5s"\n'
STALL = '[[faults]]\nkind = "crash"\nnodes = ["v0", "v1"]\nat = "2s"\n'


@cache
def run(text: str, *overrides: str) -> RunResult:
    return build(load_text(BASE + text, overrides=overrides)).run()


def rows(result: RunResult) -> dict[str, tuple[bool, str, str]]:
    return {row.name: (row.ok, row.wanted, row.got) for row in result.expectations}


def test_a_run_and_its_resolved_file_have_one_digest() -> None:
    scenario = load_text(BASE + CRASH)
    first = build(scenario).run()
    assert first.digest == build(load_text(resolved_toml(scenario))).run().digest
    assert first.exit_code == ExitCode.OK
    assert first.ended == "settled"
    assert first.metrics["transactions_final"] == 20
    assert first.digest != build(load_text(BASE + CRASH, seed=2)).run().digest


def test_run_fails_if_any_expectation_is_unmet() -> None:
    result = run(
        CRASH + "[expect]\nmin_height = 1000\nmax_view_changes = 0\n"
        'finality_p99 = "1ms"\nculprits = ["v0"]\nsometimes = ["view-change", "restart"]\n'
        'halt_alone_never = ["other"]\n'
        '[[expect.receipts]]\ntx = "TRANSFER"\nmin = 5\nmax = 19\n'
        '[[expect.receipts]]\ntx = "TRANSFER"\ncount = 99\nsender = "dealer-a"\n'
        '[[expect.balance]]\naccount = "dealer-a/cash"\namount = "1.00 PKR"\n'
        '[[expect.metric]]\nname = "finality_max"\nop = "<"\nvalue = "1ms"\n'
        '[[expect.metric]]\nname = "view"\nop = ">="\nvalue = 1\n'
    )
    found = rows(result)
    assert sorted(name for name, row in found.items() if row[0]) == [
        "liveness",
        "metric view",
        "safety",
        "sometimes",
    ]
    assert found["max_view_changes"][1:] == ("at most 0", "1")
    assert found["culprits"][1:] == ("v0", "nobody")
    assert found["halt_alone_never other"][1:] == ("fewer than 2 validators", "4")
    assert found["receipts TRANSFER OK"][1:] == ("at least 5, at most 19", "20")
    assert result.exit_code == ExitCode.EXPECTATION


SEATS = """
name = "seats"
duration = "40s"
[consensus]
signatures = "fast"
checkpoint_interval = 5
window = 10
request_timeout = "500ms"
view_change_timeout = "500ms"
[network]
latency = { kind = "constant", value = "5ms" }
[genesis]
include = "cash"
[[workload]]
kind = "transfers"
rate = "10/s"
stop = "6s"
[[observers]]
id = "exchange-b"
role = "exchange"
[expect]
halt_alone_never = ["exchange"]
""" + "".join(
    f'[[validators]]\nid = "{id_}"\nrole = "{role}"\n'
    for id_, role in (("mof", "ministry"), ("sbp", "central-bank"), ("pvara", "licensor"),
                      ("exchange-a", "exchange"))
)  # fmt: skip
FIFTH = '[[validators]]\nid = "secp"\nrole = "registrar"\n'
ADD = '[[faults]]\nkind = "add-validator"\nnode = "exchange-b"\nat = "1s"\n'
REMOVE = '[[faults]]\nkind = "remove-validator"\nnode = "exchange-a"\nat = "4s"\n'


@pytest.mark.parametrize(
    ("changes", "ok", "wanted", "got"),
    [
        ("", True, "fewer than 2 validators", "1"),
        (ADD, False, "fewer than 2 validators (of 5 in epoch 1, the closest)", "2"),
        # A later removal doesn't excuse the epoch in which the role could halt the network.
        (ADD + REMOVE, False, "fewer than 2 validators (of 5 in epoch 1, the closest)", "2"),
        # Only simultaneous members count: the second exchange joins after the first has left.
        (
            FIFTH + REMOVE.replace("4s", "1s") + ADD.replace("1s", "4s"),
            True,
            "fewer than 2 validators (of 5 in epoch 0, the closest)",
            "1",
        ),
    ],
)
def test_expectation_that_a_role_cannot_halt_the_chain_alone_is_checked_in_every_epoch(
    changes: str, ok: bool, wanted: str, got: str
) -> None:
    result = build(load_text(SEATS + changes), memoise=True).run()
    done = [r for r in receipts_of(result.chain) if (r.type, r.code) == ("VALIDATOR_UPDATE", "OK")]
    assert len(done) == changes.count("[[faults]]")
    assert rows(result)["halt_alone_never exchange"] == (ok, wanted, got)
    assert result.exit_code == (ExitCode.OK if ok else ExitCode.EXPECTATION)


@pytest.mark.parametrize(
    ("liveness", "code"),
    [("recovers", ExitCode.LIVENESS), ("stalls", ExitCode.OK), ("ignore", ExitCode.OK)],
)
def test_stall_gives_the_liveness_exit_code_only_if_recovery_is_expected(
    liveness: str, code: ExitCode
) -> None:
    result = run(STALL, f"expect.liveness={liveness}")
    assert result.exit_code == code
    assert result.ended == "duration"


def test_expected_stall_that_does_not_occur_fails_the_run() -> None:
    result = run("", "expect.liveness=stalls")
    assert rows(result)["liveness"] == (False, "stalls", "recovers")
    assert result.exit_code == ExitCode.EXPECTATION


def test_expected_violation_that_does_not_occur_fails_the_run() -> None:
    result = run("", "expect.safety=violated")
    assert rows(result)["safety"] == (False, "violated", "holds")
    assert result.exit_code == ExitCode.EXPECTATION


def test_harmless_amnesia_beyond_f_passes_only_with_safety_ignored() -> None:
    """Two of four validators lose their disks and stay down, so the chain stalls safely."""
    half = STALL.replace('"2s"', '"2s"\nmode = "amnesia"') + '[expect]\nliveness = "stalls"\n'
    result = run(half, "expect.safety=ignore")
    assert rows(result)["safety"] == (True, "ignore", "holds")
    assert result.exit_code == ExitCode.OK
    assert run(half, "expect.safety=violated").exit_code == ExitCode.EXPECTATION
    with pytest.raises(ScenarioErrors, match="may be Byzantine"):
        run(half)


def test_ignored_liveness_outcome_is_still_reported() -> None:
    result = run(STALL, "expect.liveness=ignore")
    assert rows(result)["liveness"] == (True, "ignore", "stalls")


def test_unmet_expect_code_of_a_step_fails_the_run() -> None:
    steps = (
        '[[workload]]\nkind = "script"\nsteps = [{ at = "1s", from = "dealer-a", tx = "TRANSFER", '
        'body = { source = "dealer-b/cash", target = "dealer-a/cash", amount = "1.00 PKR" }, '
        'expect_code = "OK" }]\n'
    )
    result = run(steps)
    ok, wanted, got = rows(result)["workload[1].steps[0] TRANSFER of dealer-a"]
    assert (ok, wanted) == (False, "OK")
    assert got.startswith("E_")
    assert result.exit_code == ExitCode.EXPECTATION


def test_progress_callback_keeps_the_digest_and_can_interrupt_the_run() -> None:
    scenario = load_text(BASE + CRASH)
    alone = build(scenario).run()
    seen: list[Progress] = []
    assert build(scenario).run(seen.append).digest == alone.digest

    class Stop(Exception):
        pass

    def stop(_: Progress) -> None:
        raise Stop

    load_more = load_text(BASE.replace("10/s", "400/s"))
    simulation = build(load_more)
    with pytest.raises(Stop):
        simulation.run(stop)
    result = simulation.finish("interrupted")
    assert result.exit_code == ExitCode.INTERRUPTED
    assert result.ended == "interrupted"


def test_party_sharing_a_validators_id_receives_its_replies() -> None:
    text = """
name = "desk"
duration = "20s"
[consensus]
signatures = "fast"
[[validators]]
id = "sbp"
[[workload]]
kind = "script"
[[workload.steps]]
at = "1s"
from = "sbp"
tx = "CASH_MINT"
body = { account = "dealer-a/cash", amount = "1.00 PKR" }
expect_code = "OK"
"""
    result = build(load_text(text)).run()
    assert result.metrics["transactions_final"] == 1
    assert result.exit_code == ExitCode.OK


def test_validator_with_amnesia_does_not_count_as_honest() -> None:
    amnesia = CRASH + 'mode = "amnesia"\n'
    for fault, turned in ((CRASH, set()), (amnesia, {"v0"})):
        simulation = build(load_text(BASE + fault))
        simulation.run()
        assert simulation.context.honest == {"v0", "v1", "v2", "v3"} - turned


def test_run_succeeds_with_each_latency_distribution() -> None:
    for table in (
        "{ kind = 'uniform', low = '1ms', high = '9ms' }",
        "{ kind = 'normal', mean = '9ms', deviation = '3ms' }",
        "{ kind = 'lognormal', median = '5ms', p99 = '20ms' }",
        "{ kind = 'exponential', mean = '5ms', floor = '1ms' }",
    ):
        assert run("", f"network.latency={table}").exit_code == ExitCode.OK


def test_unfinished_outage_fails_an_upper_bound_on_recovery() -> None:
    result = short_run(
        'faults=[{kind="pause",nodes=["v0","v1"],at="2s"}]',
        'expect.metric=[{name="longest_recovery",op="<=",value="10s"}]',
    )
    assert [row.got for row in result.expectations if not row.ok] == ["stalls", "at least 6 s"]


def test_a_network_that_never_answered_was_never_available() -> None:
    assert (
        short_run('faults=[{kind="crash",nodes=["v0","v1"],at="0s"}]').market["availability_ppm"]
        == 0
    )
