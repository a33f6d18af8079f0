"""The ``market`` workload: its generators, its use of any genesis, and its explicit steps."""

from collections import Counter
from functools import cache

import pytest
from msgspec.structs import replace

from chainsim.explore.shrink.passes import spelt_out
from chainsim.runs.build import build
from nodes.ledger.instruments.registry import INSTRUMENTS
from nodes.ledger.transactions import BODIES
from scenarios.errors import ScenarioErrors
from scenarios.loader import load, load_text, resolved_toml
from scenarios.market.genesis import make_genesis, rules_version, under_rules
from scenarios.plan.probe import user_receipts
from scenarios.plan.submissions import submissions
from scenarios.schema import Scenario
from scenarios.support.keys import Keys
from scenarios.support.rng import PPM
from scenarios.workload.market.features import FEATURES
from scenarios.workload.market.terms import TERMS
from tests.cases import sized
from tests.unit.scenarios.bare_market import GENERATED, receipts_of

ALWAYS_REFUSED = {"VALIDATOR_UPDATE", "SETTINGS_UPDATE", "EVIDENCE"}
"""Valid ones come from membership faults and the ``evidence`` workload."""


def own(genesis: str, fields: str = "", more: str = "") -> Scenario:
    return load_text(f"""
        schema = 6
        name = "own"
        duration = "60s"
        validators = 4
        calendar.day = "1s"
        consensus = {{ signatures = "fast", block_interval = "50ms" }}
        genesis.include = "{genesis}"
        [[workload]]
        kind = "market"
        stop = "6500ms"
        {fields}
        {more}
    """)


@cache
def money(*overrides: str) -> Scenario:
    return load("explore-money", list(overrides))


def planned(scenario: Scenario) -> list[tuple[object, ...]]:
    keys = Keys(scenario.seed, "fast")
    found = submissions(scenario, make_genesis(scenario, keys), keys)
    return [(s.at_us, s.party, s.type, s.operation, s.cosigners, s.ordering) for s in found]


def never_succeed(kinds: set[str], scenario: Scenario, seeds: int = 30) -> set[str]:
    for seed in range(seeds):
        if kinds:
            receipts = receipts_of(replace(scenario, seed=scenario.seed + seed))
            kinds = kinds - {receipt.type for receipt in receipts if receipt.code == "OK"}
    return kinds


def test_every_transaction_kind_and_instrument_has_a_generator():
    # No rule applies to NOOP, and the other two need a contract, which no feature can add.
    assert BODIES.keys() - {"NOOP", "CONTRACT_CALL", "PAY_DUE"} == GENERATED
    assert TERMS.keys() == INSTRUMENTS.keys() - {"token"}  # SERIES_DEFINE can't define one.


@pytest.mark.slow
@pytest.mark.parametrize("name", FEATURES)
def test_each_market_feature_executes_the_transaction_types_that_it_declares(name: str):
    kinds = set(FEATURES[name].kinds.split())
    scenario = money(f'workload[0].features=["{name}"]')
    if FEATURES[name].since > rules_version(scenario):
        scenario = under_rules(scenario, FEATURES[name].since)
    if kinds <= ALWAYS_REFUSED:
        codes = {r.code for r in receipts_of(scenario) if r.type in kinds}
        assert codes
        assert "OK" not in codes
    else:
        assert not never_succeed(kinds, scenario)


@pytest.mark.slow
def test_near_misses_setting_raises_the_share_of_refused_transactions():
    def refused_percent(near_misses: str) -> int:
        scenario = money(f"workload[0].near_misses={near_misses}")
        codes = Counter(r.code for s in range(8) for r in receipts_of(replace(scenario, seed=s)))
        return 100 - 100 * codes["OK"] // codes.total()

    assert refused_percent("0") < 20
    assert refused_percent("0.6") > 40


@pytest.mark.slow
def test_near_misses_cause_many_kinds_of_refusal_but_never_a_signature_error():
    scenario = money("workload[0].near_misses=1", "workload[0].cycles=20")
    codes = {r.code for seed in range(8) for r in receipts_of(replace(scenario, seed=seed))}
    assert "E_SIG" not in codes
    assert {"E_SCHEMA", "E_DENOM", "E_ROLE", "E_FROZEN", "E_LICENCE", "E_UNVERIFIED"} <= codes


@pytest.mark.slow
@pytest.mark.parametrize(
    ("genesis", "kinds"),
    [
        ("cash", {"TRANSFER", "CASH_BURN", "FREEZE", "PARTY_REGISTER"}),
        ("market", {"AUCTION_SETTLE", "DVP_SETTLE", "COUPON_PAY"}),
        ("sovereign", {"AUCTION_SETTLE", "FORCED_TRANSFER"}),
    ],
)
def test_features_follow_from_the_scenarios_own_genesis(genesis: str, kinds: set[str]):
    assert not never_succeed(kinds, own(genesis))


def test_feature_that_genesis_cannot_support_is_reported():
    with pytest.raises(ScenarioErrors, match='"commodities" needs a ministry and a vault'):
        own("cash", 'features = ["commodities"]')


def test_market_workload_leaves_opening_the_days_to_a_days_workload_if_there_is_one():
    days = '[[workload]]\nkind = "days"\ncount = 6\npkr_per_usd = 280\nfx_after = "100ms"'
    receipts = receipts_of(own("market", "near_misses = 0", days))
    assert [r.code for r in receipts if r.type == "DAY_OPEN"] == ["OK"] * 6


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(3))
def test_explicit_steps_in_a_file_plan_the_same_transactions(seed: int):
    scenario = replace(money("workload[0].near_misses=0.8", "workload[0].cycles=12"), seed=seed)
    assert planned(load_text(resolved_toml(spelt_out(scenario)))) == planned(scenario)


@pytest.mark.slow
@pytest.mark.parametrize("genesis", ["cash", "market", "sovereign", None])
def test_every_generated_step_is_read_back_from_a_script_unchanged(genesis: str | None):
    base = own(genesis) if genesis else money()
    base = replace(base, workload=(replace(base.workload[0], near_misses=PPM, cycles=20),))
    for seed in range(sized(4, 10)):
        scenario = replace(base, seed=seed)
        assert planned(spelt_out(scenario)) == planned(scenario), seed


@pytest.mark.slow
def test_generated_limits_that_are_set_lifted_or_invalid_round_trip_through_toml():
    limits = ('workload[0].features=["limits"]',)
    base = money(*limits, "workload[0].near_misses=1")
    assert planned(load_text(resolved_toml(spelt_out(base)))) == planned(base)


@pytest.mark.slow
def test_generated_step_with_an_empty_list_round_trips_through_toml():
    base = money('workload[0].features=["holidays"]', "workload[0].near_misses=1")
    text = resolved_toml(spelt_out(base))
    assert "dates = []" in text
    assert planned(load_text(text)) == planned(base)


@pytest.mark.slow
def test_open_auction_settles_although_the_network_stalls_for_several_rounds():
    stall = 'faults=[{kind="isolate", nodes=["v0", "v1"], at="100ms", for="3s"}]'
    settings = ('workload[0].features=["auctions"]', "workload[0].near_misses=0")
    base = money(*settings, "workload[0].cycles=1", stall)
    seeds = (replace(base, seed=seed) for seed in range(10))
    scenario = next(each for each in seeds if not never_succeed({"BID", "AUCTION_SETTLE"}, each, 1))
    result = build(scenario, memoise=True).run()

    def in_order(receipts):  # the central bank's probes shift its request numbers
        return [
            (r.client, r.type, r.code) for r in sorted(receipts, key=lambda r: (r.client, r.number))
        ]

    ran = in_order(r for block in result.chain for r in user_receipts(block))
    assert ran == in_order(receipts_of(scenario))
    assert ("AUCTION_SETTLE", "OK") in {row[1:] for row in ran}
    assert result.exit_code == 0


@pytest.mark.slow
def test_rotated_key_does_not_strand_its_client_after_a_change_of_committee():
    steps = (
        '[{at="2s", from="newcomer", tx="KEY_ROTATE", cosigners=["newcomer"], expect_code="OK"}]'
    )
    traffic = '{kind="transfers", rate="20/s", start="50ms", stop="1500ms"}'
    rotation = 'faults=[{kind="rotate-key", node="v1", at="50ms"}]'
    scenario = money(f'workload=[{traffic}, {{kind="script", steps={steps}}}]', rotation)
    result = build(scenario, memoise=True).run()
    assert result.chain[-1].header.epoch == 1
    assert (result.exit_code, result.measures.transactions.open) == (0, 0)


@pytest.mark.slow
def test_script_steps_carry_references_and_approvals_with_a_deadline():
    pay = 'from="dealer-a", tx="TRANSFER", reference="invoice-7", body={source="dealer-a/cash", '
    pay += 'target="dealer-b/cash", amount="%s PKR"}'
    burn = 'from="sbp", tx="CASH_BURN", body={account="dealer-a/cash", amount="1.00 PKR"}'
    steps = [
        (pay % "5.00", "OK"),
        (pay % "5.00", "E_DUP"),
        (pay % "6.00", "E_DUP"),
        (burn + ', approvals={by=["dealer-a"]}', "OK"),
        (burn + ', approvals={by=["dealer-a"]}', "OK"),
        (burn + ', approvals={by=["dealer-a"], nonce=1}', "OK"),
        (burn + ', approvals={by=["dealer-a"], nonce=1}', "E_DUP"),
        (burn + ', approvals={by=["dealer-a"], deadline="1s"}', "E_LATE"),
    ]
    listed = ", ".join(f'{{at="{n + 1}s", {step}}}' for n, (step, _) in enumerate(steps))
    script = f'workload=[{{kind="script", steps=[{listed}]}}]'
    result = build(money(script)).run()
    codes = [receipt.code for block in result.chain for receipt in block.receipts]
    assert (codes, result.exit_code) == ([code for _, code in steps], 0)
    with pytest.raises(ScenarioErrors, match=r'approvals.by\[0\]: unknown party "dealer-z"'):
        money(script.replace('by=["dealer-a"]', 'by=["dealer-z"]'))
