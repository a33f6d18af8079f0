"""``collect`` raises no alarm, wherever a kill cuts off a validator's trace."""

import pytest
import trio

from chainsim.processes.deployed.orders import order_of
from chainsim.trace.records import Reached
from tests.unit.processes.network import VALIDATORS
from tests.unit.processes.operations import judged

pytestmark = pytest.mark.slow


async def lengthen_the_timeout(network) -> None:
    order = order_of(network.folders["v0"], "SETTINGS_UPDATE", 'request_timeout = "5s"')
    assert (await network.submit("v0", order.operation, "v1", "v2")).code == "OK"


def has_traced_the_new_epoch(network, name: str) -> bool:
    milestones = (record for record in network.records(name) if isinstance(record, Reached))
    return any(record.event == "epoch-entered" for record in milestones)


def assert_liveness_passes(network) -> None:
    checks = {check.name: check for check in judged(network.root).checks}
    assert [check.detail for check in checks.values() if not check.ok] == []
    assert checks["liveness"].judged


async def test_a_kill_between_a_durable_change_of_epoch_and_its_record_is_no_violation(
    network, autojump_clock
):
    await network.start()
    service = network.services["v3"]
    sync = service._sync

    async def sync_and_die_in_the_new_epoch(flush) -> None:
        covers_the_change = service.validator.committee.epoch == 1
        await sync(flush)
        if covers_the_change:
            await network.kill("v3")

    service._sync = sync_and_die_in_the_new_epoch
    await lengthen_the_timeout(network)
    await trio.sleep(1)
    await network.start("v3")
    await network.stop(*VALIDATORS)
    assert not has_traced_the_new_epoch(network, "v3")
    assert_liveness_passes(network)


async def test_a_report_from_before_the_last_change_of_epoch_is_no_violation(
    network, autojump_clock
):
    await network.start()
    await lengthen_the_timeout(network)
    await trio.sleep(0.1)  # shorter than the time to the next report
    await network.kill("v3")
    await network.stop("v0", "v1", "v2")
    assert has_traced_the_new_epoch(network, "v3")
    assert_liveness_passes(network)
