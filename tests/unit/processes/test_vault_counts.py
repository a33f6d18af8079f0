"""A vault's statement of its stock is dated when it is submitted to a deployed network."""

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.processes.deployed.folder import Unusable
from chainsim.processes.deployed.orders import order_of
from chainsim.processes.gate import Release
from chainsim.support.exit_codes import Refused
from tests.unit.processes.network import Network
from tests.unit.processes.operations import send

pytestmark = pytest.mark.slow

SCENARIO = """
duration = "5s"
validators = 4
calendar.start = 2027-01-04
[genesis]
include = "none"
rules_version = {}
currencies = ["EUR"]
parties = [
  {{ id = "min", role = "ministry" }},
  {{ id = "cb", role = "central-bank" }},
  {{ id = "vault", role = "vault" }},
  {{ id = "a", role = "bank", balance = ["4242.42 EUR"] }},
]
series = [{{ id = "GOLD", instrument = "commodity", price = "2000 EUR" }}]
"""


def bars(ounces: int) -> str:
    return f'series = "GOLD", bars = [{{ serial = "B1", fine_units = "{ounces} oz" }}]'


async def accepted(network: Network, party: str, type_name: str, body, *cosigners: str) -> None:
    order = order_of(network.folders[party], type_name, body)
    assert (await network.submit(party, order.operation, *cosigners)).ok


async def gold(network: Network, type_name: str, ounces: int) -> None:
    sender, cosigner = ("min", "cb") if type_name == "COMMODITY_MINT" else ("a", "vault")
    body = {"series": "GOLD", "account": "a/cash", "amount": f"{ounces} oz"}
    await accepted(network, sender, type_name, body, cosigner)


def stock(network: Network) -> int:
    return network.services["v0"].validator.ledger.get("attestation", "GOLD").fine_units


def pretend_old_release(network: Network, *names: str) -> None:
    for name in names:
        gate, old = network.services[name].gate, Release("0.19.0", 12)
        gate.greeting = lambda *given, greet=gate.greeting, old=old: replace(
            greet(*given), release=old
        )


@pytest.fixture
async def network(request, tmp_path, nursery, autojump_clock, monkeypatch) -> Network:
    """Of 10 oz of tokens, 1 oz has been redeemed."""
    scenario = SCENARIO.format(getattr(request, "param", 12))
    network = Network(tmp_path / "net", nursery, autojump_clock, monkeypatch, scenario)
    await network.start()
    await accepted(network, "cb", "DAY_OPEN", {"date": "2027-01-04"})
    await accepted(network, "vault", "VAULT_ATTEST", bars(10))
    await gold(network, "COMMODITY_MINT", 10)
    await gold(network, "COMMODITY_REDEEM", 1)
    return network


async def test_a_late_request_file_brings_no_stock_back_and_replaces_no_later_count(
    network, autojump_clock, submit, tmp_path
):
    vault, files = network.root / "vault", [str(tmp_path / name) for name in "ab"]
    for file in files:
        assert (await submit(vault, "VAULT_ATTEST", "--body", bars(9), "--request", file))[0] == 0
    await gold(network, "COMMODITY_REDEEM", 6)
    assert ((await submit(vault, "--send", files[1]))[0], stock(network)) == (0, 3_000)
    assert "E_LATE" in (await submit(vault, "--send", files[0]))[1]


async def test_a_repeated_attestation_gets_its_first_result_even_from_a_new_folder(
    network, autojump_clock
):
    order = order_of(network.folders["vault"], "VAULT_ATTEST", bars(9), "monday")
    [first] = await send(network, [order], "vault")
    assert (first.ok, first.body["redeemed"]) == (True, 1_000)
    await gold(network, "COMMODITY_REDEEM", 6)
    for _ in range(2):
        [again] = await send(network, [order], "vault")
        assert (again.code, again.height, stock(network)) == ("OK", first.height, 3_000)
        (network.root / "vault" / "submissions.jsonl").unlink()


async def test_a_stated_total_needs_no_network_and_a_missing_one_is_never_guessed(
    network, autojump_clock, submit, tmp_path
):
    await network.kill(*network.services)
    write = (network.root / "vault", "VAULT_ATTEST", "--request", str(tmp_path / "r"), "--body")
    with pytest.raises(Refused, match="can't ask how much GOLD has been redeemed"):
        await submit(*write, bars(9))
    assert (await submit(*write, f'{bars(9)}, redeemed = "1 oz"'))[0] == 0


async def test_enough_upgraded_validators_must_tell_the_total(network, autojump_clock):
    pretend_old_release(network, "v0", "v1")
    await accepted(network, "vault", "VAULT_ATTEST", bars(9))
    pretend_old_release(network, "v2")
    with pytest.raises(Unusable, match="the release of v0, v1, v2 doesn't tell"):
        await accepted(network, "vault", "VAULT_ATTEST", bars(9))


@pytest.mark.parametrize("network", [11], indirect=True)
async def test_rules_without_dates_get_the_attestation_as_it_was_typed(network, autojump_clock):
    pretend_old_release(network, *network.services)
    await accepted(network, "vault", "VAULT_ATTEST", bars(9))


async def test_python_dates_attestations_and_words_amounts_like_the_command(
    network, autojump_clock, blocking
):
    async with chainsim.AsyncParty(network.root / "vault") as vault:
        assert (await vault.submit("VAULT_ATTEST", bars(9))).body["redeemed"] == 1_000
    async with chainsim.AsyncParty(network.root / "a") as bank:
        results = [await bank.pay("5000 EUR", to="min", reference="r")]
        results += [(await bank.receipt("r")).receipt, *await bank.wait()]
    party = chainsim.Party(network.root / "a")
    results += await blocking(lambda: [*party.wait(), party.receipt("r").receipt])
    assert [("4,242.42 EUR" in result.detail) for result in results] == [True] * 5
