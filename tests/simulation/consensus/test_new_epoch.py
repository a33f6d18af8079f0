"""A new epoch keeps its leader, and replicas and clients adopt its settings."""

import pytest

import chainsim
from chainsim.testing import cluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("without_summary_runs")]

SECOND = 1_000_000


def stops_us(steps, faults, **consensus):
    """Run payments for 12 s, and return the start and length of each stop of over half a second."""
    run = chainsim.run(
        {
            "duration": "40s",
            "validators": 6,
            "consensus": {"signatures": "fast", **consensus},
            "workload": [{"kind": "transfers", "rate": "5/s", "stop": "12s"}],
            "steps": steps,
            "faults": faults,
        }
    )
    run.check()
    periods = [period for period in run.summary.service.periods if period.state != "serving"]
    lengths = [(period.from_us, period.until_us - period.from_us) for period in periods]
    return [(from_us, length_us) for from_us, length_us in lengths if length_us > SECOND // 2]


@pytest.mark.diagonal
@pytest.mark.parametrize(
    "change", [{"admit": "new"}, {"expel": "v1"}, {"configure": {"block_max_txs": 50}}]
)
@pytest.mark.parametrize("leaders", [None, ["v0", "v1", "v2"]])
def test_a_new_epoch_does_not_return_the_lead_to_a_replaced_leader(change, leaders):
    listed = {"leaders": leaders} if leaders else {}
    step = {"at": "8s", "by": "v3", **change}
    (stop,) = stops_us([step], ["crash node=v0 at=2s"], **listed)
    assert stop[0] < 3 * SECOND


def test_a_primary_names_itself_in_the_last_slot_of_its_window_although_it_knows_no_change():
    small = {"block_max_txs": 1, "checkpoint_interval": 1, "window": 2}
    c = cluster(4, settings={f"consensus.{name}": value for name, value in small.items()})
    with c.hold("commit"):
        c.submit("first")
        c.submit("second")
        c.run_for("500ms")
    c.settle()
    assert [block.batch.proposer for block in c.chain("r1")] == ["", "r0"]


@pytest.mark.parametrize("protocol", ["pbft", "qbft"])
def test_a_failover_after_a_change_is_as_quick_as_with_those_settings_from_the_start(protocol):
    quick = {"request_timeout": "400ms", "view_change_timeout": "400ms"}
    crash = ["crash node=leader at=7s"]
    changed = stops_us([{"at": "2s", "configure": quick}], crash, protocol=protocol)
    assert changed
    assert max(length_us for _, length_us in changed) < 1.3 * SECOND
