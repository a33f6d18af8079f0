"""``chainsim costs``: measurements match the run, and scale to a day by duration."""

import json
import re
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from chainsim.cli.plan_network.costs_report import _traffic
from chainsim.runs.build import build
from chainsim.studies.planning.costs import measure, measure_trades
from chainsim.studies.planning.disk_use import State, peak_disk_use, stored_size
from chainsim.studies.planning.trades import SAMPLE, Kind, Trades
from consensus.encoding import encode
from nodes import wal
from nodes.snapshots import Snapshot
from nodes.state_tree import StateTree
from nodes.store_file import StoreFile
from nodes.validator import BLOCKS_KEPT
from scenarios.loader import load, load_text
from scenarios.values.units import CLOCK_DAY_US
from tests.cases import sized
from tests.unit.cli.conftest import SMALL, Chainsim


@pytest.mark.slow
def test_costs_match_the_traffic_signatures_and_blocks_of_the_run() -> None:
    scenario = load("quick", ["consensus.signatures=fast"])
    costs, result = measure(scenario), build(load("quick")).run()  # with real signatures
    assert (costs.final, costs.blocks) == (200, result.height)
    assert costs.chain_bytes == sum(len(encode(block)) for block in result.chain)
    votes = 2 * costs.blocks  # PREPARE and COMMIT; the primary proposes and commits
    for done in costs.work.values():
        assert done.signatures >= votes + costs.final  # and a reply to each request
    assert costs.grown_bytes < 1000  # transfers move money, and leave nothing else
    assert sum(costs.lines.values()) > 200 * 100


@pytest.mark.slow
def test_trades_option_simulates_the_requested_daily_volume(chainsim: Chainsim) -> None:
    cheap = ("--set", "consensus.signatures=fast", "--set", "consensus.status_interval=30s")
    done = chainsim("costs", "quick", *cheap, "--trades", "10,000/day", "--json")
    assert done.returncode == 0, done.stderr
    costs = json.loads(done.stdout)
    assert 9_500 <= costs["final"] * CLOCK_DAY_US / costs["virtual_time_us"] <= 10_500
    assert (costs["trades_per_day"], costs["sustained"]) == (10_008, True)


@pytest.mark.slow
def test_traffic_equals_the_message_sizes_of_one_block_per_transfer() -> None:
    """PBFT with four validators and fast signatures, which must be priced as real ones."""
    scenario = load_text(SMALL, overrides=["consensus.status_interval=1h"])
    costs = measure_trades(Trades(scenario, "transfer", 3600))
    block = build(load_text(SMALL, overrides=["consensus.signatures=ed25519"])).run().chain[0]
    (request,), vote = block.batch.requests, block.certificate.votes[0]
    assert len(request.signature) == len(vote.signature) == 64
    # A reply and a CHECKPOINT are about as large as a vote.
    votes = 3 + 3 * 3 + 4 * 3 + 4 + 4 * 3 / 10  # proposal, PREPARE, COMMIT, reply, CHECKPOINT
    expected = 4 * len(encode(request)) + votes * len(encode(vote))
    assert costs.per_day(costs.final) == 86_400
    assert costs.per_day(sum(costs.lines.values())) == pytest.approx(86_400 * expected, rel=0.03)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["dvp", *sized([], ["transfer"])])
def test_disk_figures_match_the_files_of_a_run(kind: Kind, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("chainsim.studies.planning.trades.SAMPLE", sized(SAMPLE // 2, SAMPLE))
    settings = [
        "consensus.signatures=ed25519",
        "genesis.include=market",
        f"disk.rewrite_after={sized(100, 200)}",
    ]
    trades = Trades(load_text(SMALL, overrides=settings), kind, 10 * 3600)
    costs = measure_trades(trades)
    simulation = build(trades.scenario)
    disk, before, largest = simulation.world.validators[0].disk, {}, 0
    for at_us in range(0, trades.scenario.duration, 100_000):
        simulation.world.run(at_us)
        files = {area: disk.size(area) for area in ("log", "blocks")}
        if files["blocks"] < before.get("blocks", 0):  # compacted: both files existed at once
            largest = max(largest, sum(before.values()) + files["blocks"])
        before = files
    assert costs.validator_disk_bytes == pytest.approx(largest, rel=0.15)
    chain = simulation.run().chain
    archive = len(wal.new_file(wal.FileId("v0", "blocks"), [encode(block) for block in chain]))
    per_transaction = archive / sum(len(block.receipts) for block in chain)
    a_year = 365 * 86_400 * 10 * (3 if kind == "dvp" else 1)
    assert costs.archive_bytes_per_year == pytest.approx(a_year * per_transaction, rel=0.1)
    assert costs.failed == 0
    grows = costs.validator_disk_bytes_after_a_year > 2 * costs.validator_disk_bytes
    assert grows == (kind == "dvp"), "settled trades stay in the state"


@pytest.mark.slow
@pytest.mark.parametrize("entries", [3_000, 8_000])
def test_disk_estimate_matches_a_compacted_file_with_a_growing_state(entries: int) -> None:
    """Drives the real ``StoreFile`` with blocks that each add 20 entries to the state."""
    scenario = load_text(SMALL)
    block = build(scenario).run().chain[0]
    interval = scenario.consensus.checkpoint_interval
    keep = max(BLOCKS_KEPT, 2 * scenario.consensus.window)
    trees = (StateTree(), StateTree())
    store, file, height = StoreFile("v0", trees, scenario.disk.rewrite_after, None), [], 0
    while True:
        appended = [store.block(block).record for _ in range(interval)]
        keys = range(20 * height, 20 * (height := height + interval))
        trees = (trees[0].update([(b"%08d" % key, bytes(200)) for key in keys]), trees[1])
        snapshot = Snapshot(None, block.header, trees)
        appended.append(store.snapshot(snapshot).record)
        file += appended
        chain = SimpleNamespace(height=height, between=lambda a, b: [block] * (b - a + 1))
        certified = SimpleNamespace(sequence=height, proof=())
        compacted = store.settle(certified, (), chain, {height: snapshot}, keep)
        if compacted and keys.stop >= entries:
            break
        file = list(compacted[0].records) if compacted else file
    state, growth = (State(count, 208 * count) for count in (keys.stop, len(keys)))
    estimate = peak_disk_use(scenario, appended, 0, state, growth)
    stored = [*file, *compacted[0].records]
    snapshots = [record for record in stored if getattr(record, "whole", False)]
    assert estimate.snapshot_bytes == pytest.approx(sum(map(stored_size, snapshots)), rel=0.05)
    assert estimate.total == pytest.approx(sum(map(stored_size, stored)), rel=0.05)


@pytest.mark.slow
def test_traffic_table_accounts_for_every_route() -> None:
    """Five cities have 20 routes between them, of 1 kB each, and send 2 kB within each."""
    lines = {f"{a} > {b}": 2000 if a == b else 1000 for a in "abcde" for b in "abcde"}
    costs = replace(measure(load_text(SMALL)), lines=lines, virtual_time_us=CLOCK_DAY_US)
    labels, per_day, _ = (list(column.cells) for column in _traffic(costs).columns)
    assert per_day[:12] == ["1 kB"] * 12
    assert dict(zip(labels[12:], per_day[12:], strict=True)) == {
        "8 other routes, listed by --json": "8 kB",
        "all between cities": "20 kB",
        "within cities": "10 kB",
        "all": "30 kB",
    }


@pytest.mark.slow
def test_costs_fails_for_more_trades_than_the_network_carries(
    chainsim: Chainsim, small: str
) -> None:
    done = chainsim("costs", small, "--set", "cpu.execute=100ms", "--trades", "1728000/day")
    text = " ".join(done.stdout.split())
    assert done.returncode == 1
    assert "can't carry 1,728,000 trades a day" in text
    assert "(executing" in text
    assert max(map(len, done.stdout.splitlines())) <= 80


@pytest.mark.slow
def test_costs_prefers_a_shipped_scenario_to_a_run_of_that_name_and_says_which_it_used(
    chainsim: Chainsim,
) -> None:
    chainsim("run", "quick", "--set", "workload[0].rate=2/s")
    shipped, run = (json.loads(chainsim("costs", it, "--json").stdout) for it in ("quick", "@last"))
    assert (shipped["final"], shipped["source"]) == (200, "the shipped scenario quick")
    assert run["final"] == 10
    assert run["source"].startswith("the run runs/quick-")


def test_costs_refuses_dvp_without_securities(chainsim: Chainsim) -> None:
    done = chainsim("costs", "quick", "--trades", "1000/day", "--kind", "dvp")
    assert done.returncode == 2
    assert "genesis.include=market" in done.stderr


MARKET = """
schema = 6
name = "market"
duration = "60s"
validators = 4
calendar.start = 2028-02-29
[genesis]
include = "none"
currencies = ["EUR", "JPY"]
series = [{ id = "B", instrument = "bill", currency = "JPY", maturity_date = 2028-06-01 }]
parties = [
  { id = "mof", role = "ministry" },
  { id = "cb", role = "central-bank" },
  { id = "ash", role = "bank", balance = ["9000 JPY"] },
  { id = "ann", role = "investor", custodian = "ash" },
]
"""
DVP_MARKETS = {
    "issued by a step": ['steps=[{at="1s", issue="100 JPY B", to="ash", price=99}]'],
    "limits and no cash": [
        "genesis.series[0].rules={max_investors=1, hold_days=30, approval=true}",
        'genesis.parties[2].balance=["5 JPY B"]',
        'genesis.parties[3].balance=["1 JPY B"]',
    ],
    "own workload without holdings": [
        'workload=[{kind="dvp", series="B", between=["ash", "ann"], rate="1/s", stop="5s"}]'
    ],
}


@pytest.mark.slow
@pytest.mark.parametrize("market", [*DVP_MARKETS, *sized([], ["programme"])])
def test_every_dvp_trade_of_the_sample_settles(market: str) -> None:
    is_shipped = market not in DVP_MARKETS
    scenario = load(market) if is_shipped else load_text(MARKET, overrides=DVP_MARKETS[market])
    costs = measure_trades(Trades(scenario, "dvp", 20))
    assert (costs.failed, costs.sustained, costs.final) == (0, True, 3 * 20)


@pytest.mark.slow
@pytest.mark.parametrize("cities", ["", 'cities = ["london"]'])
def test_costs_of_dvp_state_what_is_assumed_and_a_light_load(
    chainsim: Chainsim, tmp_path: Path, cities: str
) -> None:
    (file := tmp_path / "market.toml").write_text(cities + MARKET)
    done = chainsim("costs", str(file), "--trades", "20/hour", "--kind", "dvp")
    text = " ".join(done.stdout.split())
    assert "stand-in bond" in text
    assert ("cities defaults" in text) == (not cities)
    shares = [float(share) for share in re.findall(r"([0-9.]+) %", text)]
    assert len(shares) == 4
    assert all(0 < share < 0.1 for share in shares)


def test_dvp_with_one_trader_is_refused_with_the_remedy() -> None:
    alone = load_text(MARKET, overrides=["genesis.parties[3].verified=false"])
    with pytest.raises(ValueError, match=r"add one to genesis\.parties"):
        Trades(alone, "dvp", 20)


@pytest.mark.parametrize("trades", ["many", "5/day", "10/s", "0/hour", "99999999999/day"])
def test_costs_rejects_an_invalid_trade_rate(chainsim: Chainsim, trades: str) -> None:
    done = chainsim("costs", "quick", "--trades", trades)
    assert done.returncode == 2
    assert "--trades must be between" in done.stderr


@pytest.mark.slow
def test_each_validator_has_its_own_traffic_and_the_primary_sends_the_most() -> None:
    settings = ['workload=[{kind="transfers", rate="20/s", stop="2s"}]', "validators=4"]
    costs = measure(load("quick", [*settings, 'cities=["karachi"]', "expect={}"]))
    primary, *backups = costs.work.values()
    assert all(primary.sent_bytes > backup.sent_bytes for backup in backups)
    arriving = sum(size for link, size in costs.lines.items() if link.endswith("> karachi"))
    leaving = sum(size for link, size in costs.lines.items() if link.startswith("karachi >"))
    assert 0.8 * arriving < sum(it.received_bytes for it in costs.work.values()) <= arriving
    assert 0.8 * leaving < sum(it.sent_bytes for it in costs.work.values()) <= leaving


@pytest.mark.slow
@pytest.mark.parametrize("transport", ["datagram", "ordered", "tcp"])
def test_lost_messages_are_not_received(transport: str) -> None:
    costs = measure(
        load_text(SMALL, overrides=["network.loss=100%", f"network.transport={transport}"])
    )
    assert sum(costs.lines.values()) > 0
    assert [work.received_bytes for work in costs.work.values()] == [0] * 4


@pytest.mark.slow
def test_isolated_validator_receives_nothing_while_the_others_do() -> None:
    costs = measure(load_text(SMALL, overrides=['faults=["isolate node=v3 at=0s"]']))
    assert [id_ for id_, work in costs.work.items() if not work.received_bytes] == ["v3"]


@pytest.mark.slow
@pytest.mark.usefixtures("without_summary_runs")
def test_high_loss_of_a_saved_run_is_doubted_only_if_an_override_sets_it(
    chainsim: Chainsim, tmp_path: Path
) -> None:
    (tmp_path / "lossy.toml").write_text(SMALL + '[network]\nloss = "100%"\n', "utf-8")
    chainsim("run", "lossy.toml")
    saved = chainsim("costs", "@last")
    assert (saved.returncode, saved.stderr) == (0, "")
    assert '"1%"' in chainsim("costs", "@last", "--set", "network.loss=1").stderr
    # A user may have edited a copy outside the run's folder.
    (tmp_path / "copy.toml").write_text(chainsim("show", "lossy.toml", "--toml").stdout, "utf-8")
    assert '"1.0%"' in chainsim("validate", "copy.toml").stderr
