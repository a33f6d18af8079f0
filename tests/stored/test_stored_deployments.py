"""Deployments that earlier releases wrote keep their chain and keep working.

Never record these samples again to make a test pass: a failure means that operators can't upgrade.
"""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
import trio

from chainsim.api.chains import verify_folder
from chainsim.processes.deployed.intents import INTENTS
from chainsim.processes.deployed.orders import operation_of, order_of
from chainsim.processes.journal import Reader
from nodes.ledger.versions import LATEST_RULES
from tests.cases import sized
from tests.stored.deployment import SAMPLES, block_hashes, http_get, metric_series, metric_types
from tests.stored.releases import in_turn, releases_with_deployment
from tests.stored.upgraded import collected, operate, restored
from tests.unit.processes.network import VALIDATORS, Network

pytestmark = [
    pytest.mark.slow,
    pytest.mark.usefixtures("equal_scenarios_load_once", "shared_signature_verdicts"),
]

DEPLOYMENTS = [
    (commit, sample)
    for sample in (*SAMPLES, "successor")
    for commit in releases_with_deployment(sample)
]
OPERATED = [
    deployment
    for deployment in in_turn(releases_with_deployment("pbft"), (*SAMPLES, "successor"))
    if deployment in DEPLOYMENTS
]
"""The settings, traces and archives of a release have the same format in all its samples."""
ONLY_BOOTED = [deployment for deployment in DEPLOYMENTS if sized(deployment not in OPERATED, True)]
"""The samples differ in their logs and snapshots, which a validator reads when it boots."""
PAYMENT = 'source = "bank-a/cash", target = "bank-b/cash", amount = "1.00 PKR"'
BOND_OF_RULES_6 = (
    'id = "EQUAL", instrument = "bond", denomination = "100 PKR", issuer_account = "mof/cash", '
    "issue_date = 2040-01-05, maturity_date = 2045-01-05, coupon = 5, terms = { "
    'equal_coupons = true, last_period_yield = "simple", first_coupon_date = 2040-03-01 }'
)
V3_IS_DOWN = "warning: it doesn't reach v3\n"
"""A line in the output of ``/health`` that releases since 835668c recorded."""


async def health_of(network: Network) -> str:
    """The output of v0's ``/health`` without its last line, which names the release."""
    page, _, release = (await http_get(network.services["v0"], "/health")).partition("release ")
    assert release.count("\n") == 1
    return page


async def assert_recorded_chain(network: Network, expected: dict, from_genesis: bool) -> None:
    blocks = expected["blocks"]
    height, tip_hash, _ = blocks[-1]
    assert set(await network.heights()) == {height}
    for name, service in network.services.items():
        folder = network.folders[name]
        executed = block_hashes(Reader(folder.journals(name)[-1], folder.spec.declared).more())
        assert executed == blocks[height - len(executed) :] or name == "v3"
        assert (len(executed) == height) == from_genesis or name == "v3"
        assert service.validator.chain.tip_hash.hex() == tip_hash
        assert set(expected["metrics"]) <= set(metric_types(service))


async def restart_and_pay(network: Network, expected: dict, from_genesis: bool) -> None:
    await assert_recorded_chain(network, expected, from_genesis)
    height = len(expected["blocks"])
    if "health" in expected:  # recorded since 8c7a066
        page = expected["health"].partition("release ")[0]
        assert await health_of(network) == page.replace(V3_IS_DOWN, "")
        assert set(expected["series"]) <= set(await metric_series(network.services["v0"]))
    result = await network.submit("bank-a", operation_of("TRANSFER", PAYMENT))
    assert (result.code, result.height) == ("OK", height + 1)
    assert await network.heights() == [height + 1] * 4


@pytest.mark.parametrize(("commit", "sample"), ONLY_BOOTED)
def test_a_released_validator_boots_alone_to_its_recorded_chain(
    tmp_path: Path, commit: str, sample: str
) -> None:
    expected = restored(commit, sample, tmp_path)
    operate(tmp_path, assert_recorded_chain, expected, sample != "snapshot", validators=["v0"])


@pytest.mark.parametrize(("commit", "sample"), OPERATED)
def test_a_released_deployment_replays_its_chain_accepts_a_payment_and_passes_collect(
    chainsim, tmp_path: Path, commit: str, sample: str
) -> None:
    """v0 and v1 were shut down and v2 was killed. v3 is behind, and may skip blocks to catch up.

    The four validators of a successor were shut down.
    """
    expected = restored(commit, sample, tmp_path)
    verified = verify_folder(tmp_path / "net/v2")
    assert (verified.complete, verified.tip) == (True, expected["blocks"][-1][1]), verified
    operate(tmp_path, restart_and_pay, expected, sample != "snapshot")
    summary, height = collected(chainsim), len(expected["blocks"]) + 1
    assert summary["height"] == height
    assert summary["transactions"]["final"] == height - expected.get("empty_blocks", 0)


def test_collect_keeps_the_signed_checkpoints_in_the_traces_of_released_nodes(
    chainsim, tmp_path: Path
) -> None:
    height, _, _ = restored("54e9525", "snapshot", tmp_path)["blocks"][-1]
    with closing(sqlite3.connect(Path(collected(chainsim)["run_dir"], "chain.sqlite"))) as chain:
        stored = [row[0] for row in chain.execute("SELECT height FROM checkpoints ORDER BY 1")]
    assert stored == list(range(4, height + 1, 4))  # the sample's checkpoint interval


async def lose_the_quorum(network: Network, expected: dict) -> None:
    await network.stop("v1", "v2")
    await trio.sleep(2)
    status, body = (await health_of(network)).splitlines()
    assert status == "HTTP/1.1 503 Service Unavailable"
    assert body.startswith(f"not {expected['health'].splitlines()[1]}: ")


def test_health_of_a_released_deployment_without_a_quorum_is_503(tmp_path: Path) -> None:
    operate(tmp_path, lose_the_quorum, restored("8c7a066", "pbft", tmp_path))


async def lose_v3(network: Network, expected: dict) -> None:
    await network.heights()
    await network.kill("v3")
    await trio.sleep(20)
    assert await health_of(network) == expected["health"]


def test_health_of_a_released_deployment_names_a_validator_that_is_down(tmp_path: Path) -> None:
    operate(tmp_path, lose_v3, restored("835668c", "snapshot", tmp_path))


async def upgrade_and_add_a_holiday(network: Network) -> None:
    holiday = operation_of("HOLIDAYS_ADD", "dates = [2040-03-23]")
    upgrade = operation_of("RULES_UPGRADE", "version = 2")
    assert (await network.submit("sbp", holiday)).code == "E_SCHEMA"
    assert (await network.submit("v0", upgrade, "v1")).code == "E_SCHEMA"
    assert (await network.submit("v0", upgrade, "v1", "v2")).code == "OK"
    assert (await network.submit("sbp", holiday)).code == "OK"
    await network.stop(*VALIDATORS)
    await network.start()
    assert (await network.submit("sbp", holiday)).code == "E_DUP"
    assert len(set(await network.heights())) == 1


def test_an_upgraded_deployment_accepts_a_new_transaction_restarts_and_passes_collect(
    chainsim, tmp_path: Path
) -> None:
    restored("f4a4dff", "snapshot", tmp_path)
    operate(tmp_path, upgrade_and_add_a_holiday)
    assert collected(chainsim)["rules_version"] == 1


async def upgrade_to_the_latest_rules(network: Network, rules: int) -> None:
    terms = 'price = 100, settlement_date = 2040-03-23, minimum = "1 PKR"'
    offer = operation_of("OFFER_OPEN", f'id = "new", amount = "100 NO-SERIES", {terms}')
    upgrade = operation_of("RULES_UPGRADE", f"version = {LATEST_RULES}")
    before = "E_SCHEMA" if rules < 3 else "E_TERMS"
    assert (await network.submit("mof", offer, "sbp")).code == before
    bond = operation_of("SERIES_DEFINE", BOND_OF_RULES_6)
    assert (await network.submit("mof", bond, "sbp")).code == "E_SCHEMA"
    assert (await network.submit("v0", upgrade, "v1")).code == "E_SCHEMA"
    assert (await network.submit("v0", upgrade, "v1", "v2")).code == "OK"
    await network.stop(*VALIDATORS)
    await network.start()
    assert {it.validator.ledger.rules_version for it in network.services.values()} == {LATEST_RULES}
    assert (await network.submit("mof", offer, "sbp")).code == "E_TERMS"
    assert (await network.submit("mof", bond, "sbp")).code == "OK"
    order = order_of(network.folders["bank-a"], "TRANSFER", PAYMENT, "after the upgrade")
    first = await network.submit("bank-a", [order])
    (network.root / "bank-a" / INTENTS).unlink()
    assert (first.code, first.height) == ("OK", (await network.submit("bank-a", [order])).height)
    assert len(set(await network.heights())) == 1


@pytest.mark.parametrize(
    ("commit", "rules"),
    [("f4a4dff", 1), ("4401baa", 5), *sized([], [("8c7a066", 2), ("835668c", 3), ("560c052", 4)])],
)
def test_a_released_deployment_upgrades_to_the_latest_rules_and_pays_a_reference_once(
    chainsim, tmp_path: Path, commit: str, rules: int
) -> None:
    restored(commit, "pbft", tmp_path)
    operate(tmp_path, upgrade_to_the_latest_rules, rules)
    assert collected(chainsim)["rules_version"] == rules


async def upgrade_and_fix_an_exact_rate(network: Network) -> None:
    async def code(sender: str, kind: str, body: str, *cosigners: str) -> str:
        return (await network.submit(sender, operation_of(kind, body), *cosigners)).code

    fixing = "date = 2021-03-09, rate = 157.123456"
    assert await code("sbp", "FX_FIX", fixing) == "E_SCHEMA"
    assert await code("v0", "RULES_UPGRADE", "version = 14", "v1", "v2") == "OK"
    assert await code("sbp", "FX_FIX", fixing) == "OK"
    # The use of the cap by this holding was rounded up under the old rules, and now moves in part.
    accounts = 'source = "bank-b/equal", target = "bank-b/stub"'
    assert await code("bank-b", "TRANSFER", f'{accounts}, amount = "10000000 EQUAL"') == "OK"
    await network.stop(*VALIDATORS)
    await network.start()
    assert len(set(await network.heights())) == 1


def test_a_deployment_of_rules_13_takes_an_exact_rate_only_after_an_upgrade(
    chainsim, tmp_path: Path
) -> None:
    restored("3b53c6d", "pbft", tmp_path)
    operate(tmp_path, upgrade_and_fix_an_exact_rate)
    assert collected(chainsim)["rules_version"] == 13


async def upgrade_and_limit_holders(network: Network) -> None:
    series = "PIB-5Y-05MAR2024"

    async def restrict(limit: str) -> str:
        body = f'series = "{series}", max_investors = {limit}'
        return (await network.submit("mof", operation_of("SERIES_RESTRICT", body), "sbp")).code

    buyer = f'id = "ida", role = "investor", public_key = "{"ab" * 32}"'
    account = 'id = "ida/bonds", owner = "ida"'
    for type_name, body in (("PARTY_REGISTER", buyer), ("ACCOUNT_OPEN", account)):
        assert (await network.submit("bank-a", operation_of(type_name, body))).code == "OK"
    legs = f'source = "bank-a/bonds", target = "ida/bonds", amount = "10000000 {series}"'
    purchase = operation_of("TRANSFER", legs)
    assert await restrict("0") == "E_SCHEMA"
    upgrade = operation_of("RULES_UPGRADE", "version = 10")
    assert (await network.submit("v0", upgrade, "v1", "v2")).code == "OK"
    assert await restrict("0") == "OK"
    await network.stop(*VALIDATORS)
    await network.start()
    assert (await network.submit("bank-a", purchase)).code == "E_HOLDERS"
    assert await restrict('"none"') == "OK"
    assert (await network.submit("bank-a", purchase)).code == "OK"


def test_a_released_deployment_upgrades_gets_a_limit_and_refuses_a_purchase(
    chainsim, tmp_path: Path
) -> None:
    restored("0bd4a0e", "pbft", tmp_path)
    operate(tmp_path, upgrade_and_limit_holders)
    assert collected(chainsim)["rules_version"] < 10, "the genesis keeps its version"


async def upgrade_and_draw_credit(network: Network) -> None:
    series = "PIB-5Y-05MAR2024"
    terms = operation_of("COLLATERAL_SET", f'series = "{series}", value = 98, haircut = 5')
    cash = 'cash_account = "bank-a/cash"'
    pledge = f'securities_account = "bank-a/bonds", series = "{series}", face = "1000000.00 PKR"'
    repayment = f'{cash}, currency = "PKR", amount = "100000.00 PKR"'
    upgrade = operation_of("RULES_UPGRADE", "version = 7")
    assert (await network.submit("sbp", terms)).code == "E_SCHEMA"
    assert (await network.submit("v0", upgrade, "v1", "v2")).code == "OK"
    assert (await network.submit("sbp", terms)).code == "OK"
    drawing = operation_of("CREDIT_DRAW", f"{cash}, {pledge}")
    assert (await network.submit("bank-a", drawing)).code == "OK"
    await network.stop(*VALIDATORS)
    await network.start()
    assert (await network.submit("bank-a", operation_of("CREDIT_REPAY", repayment))).code == "OK"
    unfunded = 'source = "bank-a/cash", target = "bank-b/cash", amount = "999000000000.00 PKR"'
    urgent = operation_of("PAYMENT_QUEUE", f"{unfunded}, urgent = true")
    assert (await network.submit("bank-a", urgent)).code == "OK"
    assert len(set(await network.heights())) == 1
    for service in network.services.values():
        ledger = service.validator.ledger
        assert ledger.get("debt", "bank-a", "PKR") == 831_000_00
        assert ledger.balance("bank-a/bonds", series, "pledged") == 900_000_00


def test_a_deployment_under_rules_6_upgrades_draws_credit_and_passes_collect(
    chainsim, tmp_path: Path
) -> None:
    restored("54a7b17", "snapshot", tmp_path)
    operate(tmp_path, upgrade_and_draw_credit)
    summary = collected(chainsim)
    assert summary["rules_version"] == 6
    [day] = summary["settlements"]["credit"][0]["banks"]
    assert (day["line"], day["overnight"]) == (931_000_00, None)
    assert {"overnight_credit", "urgent_unsettled", "value_unsettled"} <= set(summary["at_least"])


async def upgrade_and_try_a_takeover(network: Network, expected: dict) -> None:
    def registration(id_: str, byte: str) -> bytes:
        body = f'id = "{id_}", role = "sbp", public_key = "{byte * 32}"'
        return operation_of("PARTY_REGISTER", body)

    await restart_and_pay(network, expected, from_genesis=True)
    assert (await network.submit("pvara", registration("early", "01"))).code == "OK"
    upgrade = operation_of("RULES_UPGRADE", "version = 8")
    assert (await network.submit("v0", upgrade, "v1", "v2")).code == "OK"
    await network.stop(*VALIDATORS)
    await network.start()
    assert (await network.submit("pvara", registration("late", "02"))).code == "E_ROLE"
    assert (await network.submit("pvara", registration("late", "02"), "mof")).code == "OK"
    disarming = operation_of("KEY_RECOVER", f'party = "early", public_key = "{"03" * 32}"')
    assert (await network.submit("mof", disarming, "sbp")).code == "OK"
    assert len(set(await network.heights())) == 1


def test_a_deployment_under_rules_7_upgrades_with_its_hashes_and_refuses_a_takeover(
    chainsim, tmp_path: Path
) -> None:
    expected = restored("c971011", "pbft", tmp_path)
    operate(tmp_path, upgrade_and_try_a_takeover, expected)
    height, old_tip, _ = expected["blocks"][-1]
    assert old_tip in chainsim("show", "net/v0", str(height), "--json").stdout
    assert "registers early" in chainsim("show", "net/v0", "PARTY_REGISTER", "--all").stdout
    assert collected(chainsim)["rules_version"] == 7


async def upgrade_and_sell_directly(network: Network, expected: dict) -> None:
    async def code(sender: str, kind: str, body: str, *cosigners: str) -> str:
        return (await network.submit(sender, operation_of(kind, body), *cosigners)).code

    await restart_and_pay(network, expected, from_genesis=True)
    ledger = network.services["v0"].validator.ledger
    today, held = ledger.get("day").date, ledger.balance("bank-a/bonds", "PIB-3Y")
    amount = 'amount = "10000000 PIB-3Y"'
    offer = f'id = "now", {amount}, price = 96, settlement_date = {today}, direct = true'
    accounts = 'cash_account = "bank-a/cash", securities_account = "bank-a/bonds"'
    assert await code("mof", "OFFER_OPEN", offer, "sbp") == "E_SCHEMA"
    assert await code("v0", "RULES_UPGRADE", "version = 9", "v1", "v2") == "OK"
    assert await code("mof", "OFFER_OPEN", offer, "sbp") == "OK"
    await network.stop(*VALIDATORS)
    await network.start()
    assert await code("bank-a", "SUBSCRIBE", f'offer = "now", {amount}, {accounts}') == "OK"
    assert await code("sbp", "OFFER_CLOSE", 'offer = "now"') == "OK"
    assert await code("sbp", "OFFER_SETTLE", 'offer = "now"') == "OK"
    assert len(set(await network.heights())) == 1
    ledger = network.services["v0"].validator.ledger
    assert ledger.balance("bank-a/bonds", "PIB-3Y") == held + 10_000_000


def test_a_deployment_under_rules_8_keeps_its_hashes_upgrades_and_settles_a_direct_offer(
    chainsim, tmp_path: Path
) -> None:
    expected = restored("54e9525", "pbft", tmp_path)
    operate(tmp_path, upgrade_and_sell_directly, expected)
    assert verify_folder(tmp_path / "net/v0").complete
    assert collected(chainsim)["rules_version"] == 8
