"""What a run says about a quorum agrees with what its validators decide."""

import pytest

from chainsim.runs.build import build
from scenarios.loader import load_text

pytestmark = pytest.mark.slow

NETWORK = """
schema = 6
name = "quorums"
duration = "10s"
validators = 4
expect.safety = "ignore"
genesis.include = "cash"
consensus = {{ protocol = "{protocol}", signatures = "fast" }}
workload = [{{ kind = "transfers", rate = "4/s", stop = "{stop}" }}]
faults = [{faults}]
"""


def run(*faults: str, protocol: str = "pbft", stop: str = "5s", overrides=()):
    tables = ", ".join(f'{{ {fault}, at = "2s" }}' for fault in faults)
    text = NETWORK.format(protocol=protocol, stop=stop, faults=tables)
    return build(load_text(text, overrides=overrides)).run()


def cuts(*links: str) -> list[str]:
    return [f'kind = "link", from = "v{a}", to = "v{b}", loss = "100%"' for a, b in links]


def liveness(result):
    return next(check for check in result.checks if check.name == "liveness")


def test_one_way_cuts_that_let_blocks_through_are_not_called_a_lost_quorum():
    result = run(*cuts("30", "01", "20", "12"))
    assert max(block.batch.time_us for block in result.chain) > 2_000_000
    assert not result.service.spans("no-quorum")
    assert "no-quorum" not in {finding.category for finding in liveness(result).findings}


def test_the_cause_of_a_stall_by_chance_names_the_stopped_and_the_poorly_linked():
    finding = liveness(run('kind = "crash", node = "v3"', *cuts("01"))).findings[0]
    assert finding.category != "no-quorum"
    assert (
        "v3 was not running and v0, v1 were linked to too few others, so that blocks could be "
        "decided only by chance"
    ) in str(finding)


def test_a_slow_raft_election_is_not_blamed_on_a_lost_quorum():
    faults = 'kind = "crash", node = "v3"', *cuts("01", "10")
    within = ["expect.liveness=recovers", "expect.within=1ms"]
    findings = liveness(run(*faults, protocol="raft", overrides=within)).findings
    assert findings
    assert "no-quorum" not in {finding.category for finding in findings}


@pytest.mark.parametrize(
    "fault",
    [
        'kind = "mangle", type = "commit", drop = true',
        'kind = "byzantine", behaviour = "silent", nodes = ["v2", "v3"]',
    ],
)
def test_an_idle_run_that_ends_with_no_block_possible_fails_liveness(fault):
    result = run(fault, stop="1500ms")
    assert result.service.periods[-1].rules_out_service
    assert [finding.category for finding in liveness(result).findings] == ["no-quorum"]


@pytest.mark.parametrize(("nodes", "is_outage"), [(["v2", "v3"], True), (["v3"], False)])
def test_full_disks_that_no_write_meets_are_either_an_outage_or_without_effect(nodes, is_outage):
    result = run(f'kind = "full", nodes = {nodes}, for = "3s"', stop="1500ms")
    assert bool(result.service.spans("no-quorum")) == is_outage
    assert bool(result.faults[0].no_effect) != is_outage
