"""Checks of recovered state and of stored assets."""

import pytest
from msgspec.structs import replace

from chainsim.checks.suite import CheckSuite
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Reached, Recovered
from consensus.causes import Cause
from nodes.ledger.issuance import series
from nodes.ledger.values.records import FederalAsset
from tests.unit.checks.ledger_story import TracedDesk
from tests.unit.checks.story import Story
from tests.unit.ledger.support import GENESIS, money


def findings_after_restart(halt: str = "", **changes: int) -> list[str]:
    suite, recorder = CheckSuite(Story().context(), ["one-signed-digest"]), Recorder()
    suite.listen(recorder)
    if halt:
        recorder.record(Reached(1, "v1", "halted", 0, 4, b"", halt))
    state = {"executed": 4, "stable": 4, "epoch": 0, "ledger_epoch": 0}
    state |= {"changing": False, "ledger_changing": False, "halted": False}
    recorder.detail(Recovered(2, "v1", **state | changes))  # type: ignore[arg-type]
    suite.catch_up()
    return [finding.what for finding in suite.checks[0].findings]


def test_halt_must_survive_a_restart_unless_the_log_was_lost():
    assert "stopped voting" in findings_after_restart("own state differs")[0]
    assert not findings_after_restart("own state differs", halted=True)
    assert not findings_after_restart(Cause.AMNESIA.text(damage="the log is lost"))


def test_restarted_replica_must_agree_with_its_ledger_on_a_pending_validator_change():
    assert "expects no change" in findings_after_restart(ledger_changing=True)[0]
    assert "expects a change" in findings_after_restart(changing=True)[0]
    assert not findings_after_restart(changing=True, ledger_changing=True)
    assert not findings_after_restart(changing=True, ledger_epoch=1)
    assert not findings_after_restart(changing=True, stable=8)


def violations_after_registering_a_dollar_asset() -> dict[str, str]:
    home = FederalAsset(id="port", title="deed 1", value=5, currency="PKR")
    assets = (*GENESIS.assets, home)
    desk = TracedDesk(replace(GENESIS, currencies=("PKR", "USD"), assets=assets))
    desk.ok("mof", "ASSET_REGISTER", "sbp", id="hotel", title="deed 2", value=money(7, "USD"))
    return desk.violations()


def test_asset_must_be_stored_with_its_currency(monkeypatch: pytest.MonkeyPatch):
    assert not violations_after_registering_a_dollar_asset()
    monkeypatch.setattr(series, "replace", lambda asset, **_: asset)
    assert "asset hotel" in violations_after_registering_a_dollar_asset()["registers"]
