"""The conservation and delivery-versus-payment checks."""

from typing import Any

import msgspec
import pytest

from chainsim.checks.base import CheckResult
from chainsim.checks.context import CheckContext
from nodes.ledger.transactions import (
    Body,
    CashMint,
    DvpAccept,
    DvpCancel,
    DvpPropose,
    DvpSettle,
    Leg,
    Money,
)
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import Account, BalanceKey, Party
from tests.unit.checks.story import NAMES, Act, Story, judge, ledgers, values
from tests.unit.ledger.support import GENESIS, PIB

DEADLINE_US = 3_500
TERMS = DvpPropose(
    id="d1",
    counterparty="bob",
    delivery=Leg("alice/bonds", "bob/bonds", Money("PIB", 300)),
    payment=Leg("bob/cash", "alice/cash", Money("PKR", 900)),
    deadline_us=DEADLINE_US,
)
OPENING: dict[BalanceKey, int] = {
    ("alice/bonds", "PIB", "free"): 500,
    ("bob/cash", "PKR", "free"): 1000,
}
MINT = Act(
    "alice",
    1,
    CashMint(account="alice/cash", amount=Money("PKR", 50)),
    postings=(Posting("alice/cash", "PKR", "free", 50),),
    minted=(("PKR", 50),),
)


def moves(*changes: tuple[str, str, str, int]) -> tuple[Posting, ...]:
    return tuple(Posting(*change) for change in changes)


RESERVE = moves(
    ("alice/bonds", "PIB", "free", -300),
    ("alice/bonds", "PIB", "reserved", 300),
    ("bob/cash", "PKR", "free", -900),
    ("bob/cash", "PKR", "reserved", 900),
)
SETTLE = moves(
    ("alice/bonds", "PIB", "reserved", -300),
    ("bob/bonds", "PIB", "free", 300),
    ("bob/cash", "PKR", "reserved", -900),
    ("alice/cash", "PKR", "free", 900),
)
RELEASE = moves(
    ("alice/bonds", "PIB", "reserved", -300),
    ("alice/bonds", "PIB", "free", 300),
    ("bob/cash", "PKR", "reserved", -900),
    ("bob/cash", "PKR", "free", 900),
)


def dvp(number: int, body: Body, postings: tuple[Posting, ...] = (), code: str = "OK") -> Act:
    return Act("alice", number, body, code, postings)


PROPOSE = dvp(2, TERMS)
ACCEPT = dvp(3, DvpAccept(id="d1"), RESERVE)


def trace(*blocks: list[Act], system: dict[int, list[Act]] | None = None) -> Story:
    """A trace in which all validators execute one block per millisecond."""
    story = Story(opening=dict(OPENING))
    for height, acts in enumerate(blocks, start=1):
        own = (system or {}).get(height, [])
        story.decide(height * 1000, story.block(height * 1000, acts, own))
    return story


def context_of(story: Story, **changes: Any) -> CheckContext:
    """A context whose genesis has the parties, accounts and series of ``TERMS``."""
    signers = story.client_signers
    genesis = msgspec.structs.replace(
        GENESIS,
        parties=tuple(
            Party(id=it, role="dealer", public_key=signers[it].public_key) for it in signers
        ),
        accounts=tuple(
            Account(id=f"{it}/{kind}", owner=it) for it in signers for kind in ("bonds", "cash")
        ),
        series=(msgspec.structs.replace(PIB, id="PIB", denomination=100),),
        balances=(),
    )
    return story.context(genesis=genesis, **changes)


def verdict(check: str, story: Story) -> CheckResult:
    return judge(check, context_of(story), story.records, story.end(9000))


def settled() -> Story:
    return trace([MINT, PROPOSE], [ACCEPT], [dvp(4, DvpSettle(id="d1"), SETTLE)])


def test_a_mint_and_a_settled_dvp_pass() -> None:
    story = settled()
    assert verdict("conservation", story).ok
    result = verdict("delivery-versus-payment", story)
    assert result.ok, result.detail
    assert result.detail.startswith("1 settled")


@pytest.mark.parametrize(
    ("act", "message"),
    [
        (MINT, ""),
        (Act("alice", 1, MINT.body, postings=MINT.postings), "0.50 PKR but minted 0.00 PKR"),
        (Act("alice", 1, MINT.body, minted=MINT.minted), "0.00 PKR but minted 0.50 PKR"),
        (
            Act(
                "alice", 1, None, postings=moves(("a", "PKR", "free", 7), ("b", "PKR", "free", -7))
            ),
            "overdraws b/PKR/free to -0.07 PKR",
        ),
        (
            Act(
                "alice",
                1,
                None,
                postings=moves(("bob/cash", "PKR", "free", -5), ("bob/cash", "PKR", "frozen", 4)),
            ),
            "posts -0.01 PKR",
        ),
        (
            Act(
                "alice", 1, None, minted=(("GOLD", -5),), postings=moves(("a", "GOLD", "free", -5))
            ),
            "leaves a supply of -5 GOLD",
        ),
    ],
)
def test_unbalanced_postings_and_overdrafts_violate_conservation(act: Act, message: str) -> None:
    result = verdict("conservation", trace([], [act]))
    assert result.ok == (not message)
    if message:
        assert any(message in finding.what for finding in result.findings)
        finding = result.findings[0]
        assert (finding.at_us, finding.node, finding.height) == (2000, "v0", 2)


def test_a_final_balance_that_differs_from_the_postings_violates_conservation() -> None:
    story = settled()
    at_end = {
        ("alice/bonds", "PIB", "free"): 200,
        ("bob/bonds", "PIB", "free"): 300,
        ("bob/cash", "PKR", "free"): 100,
        ("alice/cash", "PKR", "free"): 950,
    }
    behind = {**OPENING, ("alice/cash", "PKR", "free"): 50}  # height 1
    end = msgspec.structs.replace(story.end(9000), ledgers=ledgers(3, at_end))
    assert judge("conservation", context_of(story), story.records, end).ok
    end = msgspec.structs.replace(end, ledgers={**end.ledgers, "v1": ledgers(1, behind)["v1"]})
    assert judge("conservation", context_of(story), story.records, end).ok
    wrong = {**at_end, ("alice/cash", "PKR", "free"): 951}
    end = msgspec.structs.replace(end, ledgers={**end.ledgers, "v2": ledgers(3, wrong)["v2"]})
    result = judge("conservation", context_of(story), story.records, end)
    assert values(result)[:2] == ["9.51 PKR", "alice/cash/PKR/free"]
    assert (result.findings[0].node, result.findings[0].height) == ("v2", 3)
    context = context_of(story, honest=frozenset(NAMES) - {"v2"})
    assert judge("conservation", context, story.records, end).ok


@pytest.mark.parametrize("legs", [SETTLE[:2], SETTLE[2:], SETTLE[:3], ()])
def test_settling_only_one_leg_of_a_trade_violates_dvp(legs: tuple[Posting, ...]) -> None:
    story = trace([MINT, PROPOSE], [ACCEPT], [dvp(4, DvpSettle(id="d1"), legs)])
    result = verdict("delivery-versus-payment", story)
    finding = result.findings[0]
    assert finding.category == "half"
    assert (finding.at_us, finding.node, finding.height) == (3000, "v0", 3)


@pytest.mark.parametrize("delta", [-1, 1])
def test_a_settlement_at_another_price_is_caught(delta: int) -> None:
    legs = (
        *SETTLE[:2],
        Posting("bob/cash", "PKR", "reserved", -900 - delta),
        Posting("alice/cash", "PKR", "free", 900 + delta),
    )
    story = trace([MINT, PROPOSE], [ACCEPT], [dvp(4, DvpSettle(id="d1"), legs)])
    assert verdict("delivery-versus-payment", story).findings[0].category == "half"


def test_an_acceptance_that_reserves_one_leg_violates_dvp() -> None:
    story = trace([PROPOSE], [dvp(3, DvpAccept(id="d1"), RESERVE[:2])])
    result = verdict("delivery-versus-payment", story)
    assert "is right" in result.detail
    assert any("posts 0.00 PKR to the reserved" in finding.what for finding in result.findings)


def test_settling_twice_or_unaccepted_is_caught() -> None:
    settle = dvp(4, DvpSettle(id="d1"), SETTLE)
    again = dvp(5, DvpSettle(id="d1"), SETTLE)
    for story in (trace([PROPOSE], [ACCEPT], [settle, again]), trace([PROPOSE], [settle])):
        assert "without a live instruction" in verdict("delivery-versus-payment", story).detail


def test_a_cancellation_must_release_both_reservations() -> None:
    good = trace([PROPOSE], [ACCEPT], [dvp(4, DvpCancel(id="d1"), RELEASE)])
    assert verdict("delivery-versus-payment", good).ok
    bad = trace([PROPOSE], [ACCEPT], [dvp(4, DvpCancel(id="d1"))])
    result = verdict("delivery-versus-payment", bad)
    assert any(finding.category == "stranded" for finding in result.findings)
    unaccepted = trace([PROPOSE], [dvp(4, DvpCancel(id="d1"))])
    assert verdict("delivery-versus-payment", unaccepted).ok


def test_a_failed_settlement_leaves_the_trade_reserved() -> None:
    story = trace([PROPOSE], [ACCEPT], [dvp(4, DvpSettle(id="d1"), code="E_LICENCE")])
    result = verdict("delivery-versus-payment", story)
    assert result.ok
    assert result.detail.endswith("1 reserved")


def test_expiry_releases_at_the_first_block_past_the_deadline() -> None:
    release = Act("", 0, None, postings=RELEASE)
    on_time = trace([PROPOSE], [ACCEPT], [], [MINT], system={4: [release]})
    assert on_time.blocks[3].header.time_us > DEADLINE_US
    assert verdict("delivery-versus-payment", on_time).ok
    assert verdict("conservation", on_time).ok
    forgotten = trace([PROPOSE], [ACCEPT], [], [MINT])
    result = verdict("delivery-versus-payment", forgotten)
    assert result.findings[0].height == 4
    early = trace([PROPOSE], [ACCEPT], [MINT], system={3: [release]})
    assert verdict("delivery-versus-payment", early).findings[0].height == 3


def test_a_settlement_passes_at_the_deadline_and_fails_after_it() -> None:
    story = trace([PROPOSE], [ACCEPT])
    settle = dvp(4, DvpSettle(id="d1"), SETTLE)
    story.decide(DEADLINE_US, story.block(DEADLINE_US, [settle]))
    assert verdict("delivery-versus-payment", story).ok
    late = trace([PROPOSE], [ACCEPT])
    late.decide(DEADLINE_US + 1, late.block(DEADLINE_US + 1, [settle]))
    assert not verdict("delivery-versus-payment", late).ok


def test_an_expiry_that_credits_the_wrong_account_violates_dvp() -> None:
    stolen = (*RELEASE[:3], Posting("alice/cash", "PKR", "free", 900))
    release = Act("", 0, None, postings=stolen)
    story = trace([PROPOSE], [ACCEPT], [], [MINT], system={4: [release]})
    result = verdict("delivery-versus-payment", story)
    assert values(result)[1:] == ["9.00 PKR", "free", "alice/cash", "0.00 PKR"]
    assert result.findings[0].height == 4


def test_a_final_reservation_without_an_open_instruction_violates_dvp() -> None:
    story = trace([PROPOSE], [ACCEPT])
    reserved = {
        ("alice/bonds", "PIB", "free"): 200,
        ("alice/bonds", "PIB", "reserved"): 300,
        ("bob/cash", "PKR", "free"): 100,
        ("bob/cash", "PKR", "reserved"): 900,
    }
    end = msgspec.structs.replace(story.end(9000), ledgers=ledgers(2, reserved))
    assert judge("delivery-versus-payment", context_of(story), story.records, end).ok
    stranded = {**reserved, ("x", "PKR", "reserved"): 1}
    end = msgspec.structs.replace(story.end(9000), ledgers=ledgers(2, stranded))
    result = judge("delivery-versus-payment", context_of(story), story.records, end)
    assert (result.findings[0].category, values(result)[:2]) == ("stranded", ["0.01 PKR", "x"])
