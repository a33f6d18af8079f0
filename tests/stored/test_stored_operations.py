"""Operators finish what they began under an earlier release, with the files that it wrote.

These are open orders, references in ``submissions.jsonl``, request files, block archives and
successor definitions. ``deployment.py`` and ``deployment.toml`` describe the stored state.
"""

import csv
import json
import shutil
from itertools import product
from pathlib import Path

import pytest

from nodes.ledger.store.kinds import DEBT, PARTY, PAYMENT, QUEUE_SHARE, SERIES
from tests.cases import sized
from tests.stored.deployment import INVOICE, SAMPLES
from tests.stored.releases import RULES_VERSIONS, in_turn, releases_with_deployment
from tests.stored.upgraded import collected, operate, restored
from tests.unit.processes.conftest import blocking, submit
from tests.unit.processes.network import Network

__all__ = ["blocking", "submit"]

pytestmark = [
    pytest.mark.slow,
    pytest.mark.usefixtures("equal_scenarios_load_once", "shared_signature_verdicts"),
]

RESULT_FIELDS = {
    *("number", "code", "detail", "height", "index", "latency_us", "chain", "repeated"),
    *("reference", "type", "body"),
}
"""The fields of a result in ``submit --json``, as released by 8c7a066."""

COMMITS = releases_with_deployment("recovery")
"""The releases that have these formats. Each format is opened, also below full size."""
SOME_COMMITS = sized((COMMITS[0], COMMITS[-1]), COMMITS)
"""The releases for a case that opens no other format than the remaining cases do. That of request
files has never changed, and a retired chain is a validator's folder."""
INTENT_COMMITS = sized(("8c7a066", "835668c", "26b127c", COMMITS[-1]), COMMITS)
"""The releases that changed the fields of ``submissions.jsonl``, and the last one."""


@pytest.fixture
def call(submit, tmp_path: Path):
    """Runs ``chainsim submit --json`` for a party, and returns its output."""

    async def run(party: str, *arguments: str) -> dict:
        code, text = await submit(tmp_path / "net" / party, *arguments, "--json")
        output = json.loads(text)
        assert output["exit_code"] == code
        return output

    return run


def paying(reference: str) -> tuple[str, ...]:
    return "bank-a", "TRANSFER", "--body", INVOICE, "--reference", reference


async def free(call, account: str, asset: str = "PKR") -> int:
    """The free minor units in an account, as its owner reads them."""
    output = await call(account.partition("/")[0], "--balance", account)
    assert output.keys() >= {"account", "height", "holdings"}
    assert all(it.keys() >= {"reserved", "frozen"} for it in output["holdings"])
    return sum(it["free"] for it in output["holdings"] if it["asset"] == asset)


def rows(table: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(table.read_text("utf-8-sig").splitlines()))


@pytest.mark.parametrize("sample", sized(["snapshot"], SAMPLES))
@pytest.mark.parametrize("commit", SOME_COMMITS)
def test_a_stored_queued_payment_and_offer_settle_and_a_stored_holiday_stays(
    chainsim, call, tmp_path: Path, commit: str, sample: str
) -> None:
    async def code(type_: str, body: str) -> str:
        return (await call("sbp", type_, "--body", body))["code"]

    async def work(_: Network) -> None:
        before = await free(call, "exchange-b/cash")
        assert (
            await code("CASH_MINT", 'account = "bank-b/cash", amount = "5000000000.00 PKR"') == "OK"
        )
        assert await free(call, "exchange-b/cash") == before + 5_000_000_000_00

        before = await free(call, "client-1/main", "PIB-3Y")
        assert await code("OFFER_CLOSE", 'offer = "open"') == "OK"
        assert await code("DAY_OPEN", "date = 2021-03-08") == "E_DATE"
        day = "2021-03-09" if RULES_VERSIONS[commit] < 4 else "2021-03-10"  # a longer history
        assert await code("DAY_OPEN", f"date = {day}") == "OK"
        assert await code("FX_FIX", f"date = {day}, rate = 157.10") == "OK"
        assert await code("OFFER_SETTLE", 'offer = "open"') == "OK"
        assert await free(call, "client-1/main", "PIB-3Y") == before + 200_000_00

    restored(commit, sample, tmp_path)
    operate(tmp_path, work)
    assert collected(chainsim)["rules_version"] == RULES_VERSIONS[commit]


@pytest.mark.parametrize(
    ("commit", "sample", "has_intents"),
    [
        *product(INTENT_COMMITS, ["snapshot"], [True]),
        *product(SOME_COMMITS, ["snapshot"], [False]),
        *product(SOME_COMMITS, ["successor"], [True, False]),
    ],
)
def test_repeating_a_stored_reference_returns_the_first_result_and_pays_nothing(
    call, tmp_path: Path, commit: str, sample: str, has_intents: bool
) -> None:
    """Without the party's own record, the result comes from the ledger."""

    async def work(network: Network) -> None:
        repeated = await call(*paying("paid"))
        assert repeated.keys() >= {"party", *RESULT_FIELDS}
        assert repeated.items() >= {"code": "OK", "repeated": True, **expected["paid"]}.items()
        reached_chain = network.services["v0"].validator.ledger.height > len(expected["blocks"])
        assert reached_chain == (not has_intents or sample == "successor")
        found = await call("bank-a", "--receipt", "paid")
        assert found.keys() >= {"height", "unanswered"}
        assert found["receipt"].keys() >= RESULT_FIELDS
        assert found["receipt"].items() >= expected["paid"].items()
        assert await free(call, "bank-a/cash") == expected["cash"]

    expected = restored(commit, sample, tmp_path)
    if not has_intents:
        (tmp_path / "net/bank-a/submissions.jsonl").unlink()
    operate(tmp_path, work)


def test_a_stored_taxed_coupon_exchange_of_currencies_and_sale_of_gold_keep_their_balances(
    call, tmp_path: Path
) -> None:
    """The amounts follow from ``deployment.toml``. The token has six decimals."""

    async def work(_: Network) -> None:
        assert await free(call, "mof/tax") == 60_000_00 + 90_000_00
        assert await free(call, "exchange-b/overseas") == 600_000_00 - 90_000_00
        assert await free(call, "exchange-a/overseas") == 600_000_00 - 60_000_00 + 7_855_000_00
        assert await free(call, "bank-a/cash", "USDC") == 50_000_000_000
        assert await free(call, "client-3/main", "GOLD") == 2_500
        rest = 'source = "exchange-a/overseas", target = "bank-a/cash", amount = "0.000001 USDC"'
        assert (await call("exchange-a", "TRANSFER", "--body", rest))["code"] == "OK"
        assert await free(call, "exchange-a/overseas", "USDC") == 0

    restored("835668c", "pbft", tmp_path)
    operate(tmp_path, work)


def test_a_stored_chain_keeps_its_friday_weekend_and_a_coupon_in_a_cash_account(
    call, tmp_path: Path
) -> None:
    """Under ACT/365, 10 % of 36,500,000.00 PKR is 10,000.00 PKR for each of 181 days."""

    async def work(_: Network) -> None:
        assert await free(call, "bank-b/income") == 181 * 10_000_00
        assert await free(call, "bank-b/actual") == 0
        for day, code in {10: "OK", 11: "OK", 12: "E_DATE", 14: "OK"}.items():  # 12 is a Friday
            opened = await call("sbp", "DAY_OPEN", "--body", f"date = 2021-03-{day}")
            assert opened["code"] == code

    restored("4401baa", "snapshot", tmp_path)
    operate(tmp_path, work)


@pytest.mark.parametrize("sample", sized(["snapshot"], ["pbft", "snapshot"]))
def test_a_stored_chain_keeps_its_equal_coupons_and_its_netted_and_expired_payments(
    call, tmp_path: Path, sample: str
) -> None:
    """The amounts follow from ``deployment.toml``."""

    def statuses(network: Network) -> list[str]:
        ledger = network.services["v0"].validator.ledger
        payments = ("outward", "return", "expired", "overdue", "waiting")
        return [ledger.get(PAYMENT, payment).status for payment in payments]

    async def work(network: Network) -> None:
        assert await free(call, "bank-b/equal") == 3_650_000_00 // 2
        assert await free(call, "bank-b/stub") == 3_650_000_00 // 2 + 10 * 10_000_00
        assert statuses(network) == ["SETTLED", "SETTLED", "EXPIRED", "QUEUED", "QUEUED"]

        # This cash would fund both unsettled payments of the account, but it comes too late.
        mint = 'account = "bank-a/netted", amount = "1100.00 PKR"'
        assert (await call("sbp", "CASH_MINT", "--body", mint))["code"] == "OK"
        assert await free(call, "bank-b/netted") == 100_00 - 80_00
        assert statuses(network) == ["SETTLED", "SETTLED", "EXPIRED", "EXPIRED", "QUEUED"]

    restored("54a7b17", sample, tmp_path)
    operate(tmp_path, work)


@pytest.mark.parametrize("sample", sized(["snapshot"], SAMPLES))
def test_a_stored_chain_keeps_its_pledges_its_overnight_credit_and_its_urgent_payments(
    call, tmp_path: Path, sample: str
) -> None:
    """The amounts follow from ``deployment.toml``."""

    async def mint(account: str, amount: str) -> None:
        body = f'account = "{account}", amount = "{amount} PKR"'
        assert (await call("sbp", "CASH_MINT", "--body", body))["code"] == "OK"

    async def work(network: Network) -> None:
        ledger = network.services["v0"].validator.ledger
        assert ledger.get(DEBT, "bank-a", "PKR") == 931_000_00 - 100_000_00
        assert ledger.balance("bank-a/collateral", "PLEDGED", "pledged") == 900_000_00
        # The redemption of bank B's pledged bill repaid its debt, and left it the haircut.
        assert not ledger.get(DEBT, "bank-b", "PKR")
        assert await free(call, "bank-b/collateral") == 100_000_00

        repayment = 'cash_account = "bank-a/credit", currency = "PKR"'
        assert (await call("bank-a", "CREDIT_REPAY", "--body", repayment))["code"] == "OK"
        assert await free(call, "bank-a/collateral", "PLEDGED") == 1_000_000_00
        assert await free(call, "bank-a/credit") == 50_000_00  # the coupon

        # This cash would also fund the ordinary payment, which has waited longer.
        await mint("bank-a/urgent", "30.00")
        assert ledger.get(PAYMENT, "urgent").status == "SETTLED"
        assert ledger.get(PAYMENT, "ordinary").status == "QUEUED"
        assert await free(call, "bank-b/urgent") == 20_00 + 30_00

    restored("dfea528", sample, tmp_path)
    operate(tmp_path, work)


@pytest.mark.parametrize("sample", sized(["snapshot"], ["pbft", "snapshot"]))
def test_a_stored_chain_keeps_its_joint_admission_and_the_queue_share_of_a_firm(
    call, tmp_path: Path, sample: str
) -> None:
    """``deployment.toml`` registers bank-c, and queues a payment of a customer of exchange-b."""

    async def work(network: Network) -> None:
        ledger = network.services["v0"].validator.ledger
        assert ledger.get(PARTY, "bank-c").role == "dealer"
        alone = f'id = "bank-d", role = "dealer", public_key = "{"02" * 32}"'
        assert (await call("pvara", "PARTY_REGISTER", "--body", alone))["code"] == "E_ROLE"

        assert ledger.get(QUEUE_SHARE, "exchange-b") == 1
        cancelled = await call("client-2", "PAYMENT_CANCEL", "--body", 'id = "customer"')
        assert cancelled["code"] == "OK"
        assert not ledger.get(QUEUE_SHARE, "exchange-b")

    restored("54e9525", sample, tmp_path)
    operate(tmp_path, work)


@pytest.mark.parametrize("sample", sized(["snapshot"], ["pbft", "snapshot"]))
def test_a_stored_chain_keeps_its_direct_sale_its_protected_names_and_the_unit_of_a_commodity(
    call, tmp_path: Path, sample: str
) -> None:
    """``deployment.toml`` sells exchange-a a bond for an account that it opened itself."""

    async def work(network: Network) -> None:
        assert await free(call, "exchange-a/own", "PIB-3Y") == 100_000_00
        assert network.services["v0"].validator.ledger.get(SERIES, "OIL").unit == "barrel"
        misleading = 'id = "bank-b/own", owner = "exchange-a"'
        assert (await call("exchange-a", "ACCOUNT_OPEN", "--body", misleading))["code"] == "E_TERMS"

    restored("696ca9d", sample, tmp_path)
    operate(tmp_path, work)


@pytest.mark.parametrize("file", ["unsigned.json", "signed.json"])
@pytest.mark.parametrize("commit", SOME_COMMITS)
def test_request_file_of_an_earlier_release_takes_effect_once_and_its_copy_is_a_duplicate(
    call, submit, tmp_path: Path, commit: str, file: str
) -> None:
    async def work(network: Network) -> None:
        path = str(tmp_path / file)
        if file == "unsigned.json":
            code, shown = await submit(network.root / "bank-a", "--sign", path, "--yes")
            assert (code, "5.00 PKR" in shown) == (0, True)
        assert (await call("sbp", "--send", path))["code"] == "OK"
        assert (await call("sbp", "--send", str(tmp_path / "signed.json")))["code"] == "E_DUP"
        assert await free(call, "bank-a/cash") == expected["cash"] - 500

    expected = restored(commit, "snapshot", tmp_path)
    operate(tmp_path, work)


@pytest.mark.parametrize(("commit", "sample"), in_turn(COMMITS, list(SAMPLES)))
def test_a_stored_block_archive_alone_exports_the_complete_chain(
    chainsim, tmp_path: Path, commit: str, sample: str
) -> None:
    expected = restored(commit, sample, tmp_path)
    for name in ("data", "trace"):
        shutil.rmtree(tmp_path / "net/v0" / name)
    done = chainsim("export", "net/v0", "--format", "csv", "-o", "tables")
    assert done.returncode == 0, done.stderr
    blocks = rows(tmp_path / "tables/blocks.csv")
    assert [[int(it["height"]), it["hash"], it["state_root"]] for it in blocks] == expected[
        "blocks"
    ]
    cash = [it for it in rows(tmp_path / "tables/balances.csv") if it["account"] == "bank-a/cash"]
    assert sum(int(it["amount"]) for it in cash if it["asset"] == "PKR") == expected["cash"]
    receipts = rows(tmp_path / "tables/receipts.csv")
    types = {it["type"] for it in receipts if it["code"] == "OK"}
    assert types >= {"OFFER_SETTLE", "PAYMENT_SETTLE", "HOLIDAYS_ADD", "COUPON_PAY"}


@pytest.mark.parametrize("commit", COMMITS)
def test_recovery_file_of_an_earlier_release_applies_and_a_pending_payment_is_paid_once(
    chainsim, call, tmp_path: Path, commit: str
) -> None:
    async def work(_: Network) -> None:
        assert await free(call, "bank-a/cash") == expected["cash"]
        orders = [
            {"reference": reference, "type": "TRANSFER", "body": INVOICE}
            for reference in ("paid", "in-doubt")
        ]
        (file := tmp_path / "payments.json").write_text(json.dumps(orders), "utf-8")
        paid, in_doubt = (await call("bank-a", "--file", str(file)))["results"]
        assert paid.items() >= {"code": "OK", "repeated": True, **expected["paid"]}.items()
        assert (in_doubt["code"], in_doubt["repeated"], in_doubt["chain"]) == ("OK", False, chain)
        assert await free(call, "bank-a/cash") == expected["cash"] - 700

    expected = restored(commit, "recovery", tmp_path)
    chain = json.loads((tmp_path / "successor.json").read_bytes())["chain"]
    for folder in sorted((tmp_path / "net").iterdir()):
        done = chainsim("deploy", "--apply", "successor.json", "--out", str(folder))
        assert done.returncode == 0, done.stderr
        assert "In doubt, and left out" in done.stdout
        assert ("(reference in-doubt) has no effect" in done.stdout) == (folder.name == "bank-a")
    operate(tmp_path, work)
    if commit in SOME_COMMITS:  # Today's code wrote the successor's files.
        collected(chainsim)


@pytest.mark.parametrize("commit", SOME_COMMITS)
def test_chain_retired_by_a_recovery_in_an_earlier_release_can_be_exported(
    chainsim, tmp_path: Path, commit: str
) -> None:
    expected = restored(commit, "successor", tmp_path)
    retired = f"net/v0/{next(tmp_path.glob('net/v0/retired-*/')).name}"
    done = chainsim("export", retired, "--format", "csv", "-o", "tables")
    assert done.returncode == 0, done.stderr
    assert len(rows(tmp_path / "tables/blocks.csv")) == expected["paid"]["height"]
