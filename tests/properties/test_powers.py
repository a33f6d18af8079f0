"""Random transactions with a group's keys do no harm that ``chainsim attack`` omits."""

from datetime import date

import pytest

from chainsim.studies.attack.powers import Powers
from chainsim.studies.attack.sequences import WAYS
from chainsim.studies.attack.treasury_sequences import fix_high_coupon, overpay_colluder
from chainsim.studies.attack.values import Power
from nodes.ledger.issuance import offers
from nodes.ledger.versions import LATEST_RULES
from tests.cases import sized
from tests.properties.random_powers import ROLES, effects_of, market, short_queue

pytestmark = pytest.mark.slow

PAIRS = (
    "central-bank bank", "licensor exchange", "licensor registrar", "exchange bank",
    "ministry bank", "ministry vault", "central-bank licensor",
)  # fmt: skip
SALE = "FX_FIX AUCTION_OPEN BID AUCTION_CLOSE AUCTION_ALLOT AUCTION_SETTLE"
FLOOD = "PARTY_REGISTER " * 8 + "ACCOUNT_OPEN " * 8 + "PAYMENT_QUEUE " * 40
WITNESSES = {
    "mint": ("central-bank", "CASH_MINT"),
    "issue": ("central-bank bank", SALE),
    "exceed-cap": ("central-bank bank", SALE),
    "force-transfer": ("central-bank licensor", "FORCED_TRANSFER"),
    "replace-keys": ("licensor bank", "KEY_RECOVER"),
    "drain-treasury": ("central-bank bank", f"{SALE} DAY_OPEN DAY_OPEN REDEEM"),
    "spend-for-customers": ("exchange", "SUBSCRIBE"),
    "sell-for-customers": ("exchange", "TENDER"),
    "redeem-early": ("central-bank", "DAY_OPEN DAY_OPEN REDEEM"),
    "freeze": ("licensor", "FREEZE"),
    "revoke": ("licensor", "PARTY_BAR"),
    "block-customers": ("exchange", "CLAIM_REVOKE"),
    "stop-repayment": ("licensor", "FREEZE"),
    "pause": ("ministry licensor", "PAUSE"),
    "freeze-all": ("licensor", "FREEZE " * 20),
    "withhold-days": ("central-bank", "DAY_OPEN"),
    "crowd-queue": ("exchange bank", FLOOD),
    "expel-exchanges": ("licensor", "LICENCE_SET " * 4),
    "choose-validators": ("ministry licensor", "KEY_RECOVER KEY_RECOVER VALIDATOR_UPDATE"),
    "invent-customers": ("bank", "PARTY_REGISTER"),
}
"""For each power, a group that has it, and the types with which a walk soon comes across it."""
EXTREME_WAYS = {
    fix_high_coupon: (
        "central-bank",
        "RATE_FIX " * 4 + "DAY_OPEN " * 3 + "COUPON_DECLARE " * 4 + "COUPON_PAY " * 4,
    ),
    overpay_colluder: ("ministry bank", "DVP_PROPOSE " * 6 + "DVP_ACCEPT DVP_SETTLE " * 2),
}
"""The same for the ways to drain the treasury by an extreme rate or price."""


def reported(version, group):
    with short_queue():
        return set(Powers(market(version), group).shown)


def omitted(effects, powers):
    return {effect for effect in effects if powers.isdisjoint(effect.split("|"))}


@pytest.mark.parametrize("version", [7, LATEST_RULES, *sized([], [8, 9])])
@pytest.mark.parametrize("who", sized(("licensor", "central-bank", "bank"), (*ROLES, *PAIRS)))
def test_random_transactions_find_no_power_that_is_omitted(who, version):
    group = tuple(who.split())
    effects = effects_of(version, group, range(sized(2, 30)))
    for types in sized((), {types for _, types in (WITNESSES | EXTREME_WAYS).values()}):
        effects |= effects_of(version, group, range(4), types.split())
    assert omitted(effects, reported(version, group)) == set()


@pytest.mark.parametrize("power", sized((Power.BLOCK_CUSTOMERS, Power.EXCEED_CAP), tuple(Power)))
def test_random_transactions_notice_a_removed_sequence(monkeypatch, power):
    who, types = WITNESSES[power]
    group = tuple(who.split())
    complete = reported(LATEST_RULES, group)
    monkeypatch.delitem(WAYS, power)
    reduced = reported(LATEST_RULES, group)
    walks = (effects_of(LATEST_RULES, group, [seed], types.split()) for seed in range(300))
    assert any(omitted(effects, reduced) and not omitted(effects, complete) for effects in walks)


@pytest.mark.parametrize("way", EXTREME_WAYS)
def test_extreme_values_drain_the_treasury(monkeypatch, way):
    who, types = EXTREME_WAYS[way]
    group = tuple(who.split())
    assert "drain-treasury" in reported(LATEST_RULES, group)
    others = [each for each in WAYS[Power.DRAIN_TREASURY] if each is not way]
    monkeypatch.setitem(WAYS, Power.DRAIN_TREASURY, others)
    reduced = reported(LATEST_RULES, group)
    walks = (effects_of(LATEST_RULES, group, [seed], types.split()) for seed in range(0, 300, 2))
    assert any("drain-treasury|force-transfer" in omitted(effects, reduced) for effects in walks)


@pytest.mark.parametrize("who", ["licensor", "central-bank"])
def test_one_authority_has_every_power_only_before_version_8(who):
    assert reported(7, [who]) == set(Power)
    for version in (8, LATEST_RULES):
        assert reported(version, [who]).isdisjoint({"pause", "force-transfer", "replace-keys"})


def test_a_bank_could_drain_the_treasury_if_a_direct_offer_took_late_orders(monkeypatch):
    assert "drain-treasury" not in Powers(market(LATEST_RULES), ["bank"]).shown
    monkeypatch.setattr(offers, "closing_day", lambda *_: date.max)
    assert (
        Powers(market(LATEST_RULES), ["bank"]).shown["drain-treasury"].steps[-1].type == "SUBSCRIBE"
    )
