"""Seizures, partial freezes, pauses, credentials, forward sales and queued deals take one line."""

import pytest

import chainsim
from chainsim.dashboard.actions.command_syntax import read_verb
from chainsim.testing import cluster
from scenarios.loader import ScenarioErrors, load_text
from tests.unit.testing.markets import saved_digest

# Bank A holds the restricted series from the start, without being accredited.
pytestmark = pytest.mark.filterwarnings("ignore:the opening balances of CLUB")

MARKET = """
schema = 6
name = "acts"
validators = 4
duration = "60s"
consensus.signatures = "fast"
calendar.start = 2027-03-01
[genesis]
include = "none"
currencies = ["USD"]
parties = [
  { id = "ministry", role = "ministry", balance = ["1000 USD"] },
  { id = "cb", role = "central-bank" },
  { id = "regulator", role = "licensor" },
  { id = "bank-a", role = "bank", balance = ["100 USD", "1000 USD BOND", "1000 USD CLUB"] },
  { id = "bank-b", role = "bank", balance = ["100 USD"] },
  { id = "ann", role = "investor", custodian = "bank-b", balance = ["1000 USD", "500 USD BOND"] }]
[[genesis.series]]
id = "BOND"
instrument = "bond"
coupon = "10%"
issue_date = 2026-03-03
maturity_date = 2030-03-03
[[genesis.series]]
id = "CLUB"
instrument = "bond"
coupon = "5%"
maturity_date = 2030-06-01
rules.topics = ["accredited"]
"""
LEADER_CRASH = 'faults = ["crash node=leader at=1s for=20s"]'


def text_of(steps: list[str], *lines: str) -> str:
    listed = ",\n".join(f"{{ {step} }}" for step in steps)
    return "\n".join((f"steps = [{listed}]", *lines, MARKET))


def balances(*expected: str) -> str:
    """The expectation of balances that are given as "ACCOUNT: AMOUNT[: PARTITION]"."""
    tables = []
    for entry in expected:
        account, amount, partition = [*entry.split(": "), "free"][:3]
        tables.append(
            f'{{ account = "{account}", amount = "{amount}", partition = "{partition}" }}'
        )
    return f"expect.balance = [{', '.join(tables)}]"


@pytest.fixture
def run(tmp_path):
    def run_steps(steps, *lines, duration="60s"):
        path = tmp_path / "acts.toml"
        path.write_text(text_of(steps, *lines).replace('"60s"', f'"{duration}"'))
        return chainsim.run(path)

    return run_steps


def unmet(result) -> list[str]:
    return [f"{line.name}: {line.got}" for line in result.summary.expectations if not line.ok]


def assert_passes(result) -> None:
    assert unmet(result) == []
    assert result.exit_code == 0


def senders(result, type_: str) -> list[str]:
    return [row["party"] for row in result.requests.rows() if row["type"] == type_]


@pytest.mark.parametrize("faults", ["", LEADER_CRASH])
def test_a_seizure_takes_its_own_order_and_leaves_the_other_frozen(run, faults):
    steps = [
        'freeze = "ann", amount = "100 USD BOND", order = "tax 8"',
        'freeze = "ann", amount = "300 USD BOND", order = "court 7", by = "regulator"',
        'pay = "200 USD BOND", from = "ann", to = "bank-a", expect_code = "E_FROZEN"',
        'pay = "1 USD", from = "ann", to = "bank-a"',
        'seize = "400 USD BOND", from = "ann", to = "bank-b", order = "court 7"',
        'unfreeze = "ann", amount = "40 USD BOND", order = "tax 9", expect_code = "E_NO_ORDER"',
        'unfreeze = "ann", amount = "40 USD BOND", order = "tax 8"',
    ]
    expected = balances("ann: 40 USD BOND", "ann: 60 USD BOND: frozen", "bank-b: 400 USD BOND")
    result = run(steps, faults, expected)
    assert_passes(result)
    rulings = {act.type for act in result.summary.highlights.acts if act.kind == "ruling"}
    assert rulings == {"FREEZE", "FORCED_TRANSFER", "UNFREEZE"}


@pytest.mark.parametrize("faults", ["", LEADER_CRASH, 'faults = ["crash node=cb at=1s for=40s"]'])
def test_untimed_business_keeps_its_place_around_a_halt_of_the_ledger(run, faults):
    steps = [
        'halt = "ledger"',
        'pay = "1 USD", from = "ann", to = "bank-a", expect_code = "E_PAUSED"',
        'resume = "ledger", by = "ministry"',
        'pay = "2 USD", from = "ann", to = "bank-a"',
    ]
    assert_passes(run(steps, faults, balances("ann: 998 USD")))


def test_a_halt_of_the_ledger_and_a_plain_payment_need_no_later_rules():
    steps = ['halt = "ledger"', 'resume = "ledger"', 'pay = "1 USD", from = "ann", to = "bank-a"']
    # Old version: these steps must load and run under the rules before those of halts.
    scenario = load_text(text_of(steps), "acts.toml", ["genesis.rules_version=9"])
    assert scenario.workload[0].rules_needed() == 1


def test_an_offer_that_a_halt_has_interrupted_is_cleaned_up_after_the_resume(run):
    steps = [
        'at = "5s", issue = "100 USD BOND", to = "ann", wait = false, expect_code = "E_PAUSED"',
        'at = "10s", halt = "ledger"',
        'at = "30s", resume = "ledger"',
    ]
    result = run(steps, 'faults = ["crash node=ann at=1s for=15s"]')
    assert_passes(result)
    closings = [row["code"] for row in result.requests.rows() if row["type"] == "OFFER_CLOSE"]
    assert closings == ["E_PAUSED", "OK"]


@pytest.mark.parametrize("faults", ["", LEADER_CRASH])
@pytest.mark.parametrize(("by", "issuer"), [("", "bank-b"), (', by = "bank-a"', "bank-a")])
def test_a_credential_is_revoked_by_the_party_that_gave_it(run, by, issuer, faults):
    payment = 'pay = "100 USD CLUB", from = "bank-a", to = "ann"'
    refused = f'{payment}, expect_code = "E_TOPIC"'
    certify, decertify = (
        'certify = "ann", as = "accredited"',
        'decertify = "ann", as = "accredited"',
    )
    result = run([refused, certify + by, payment, decertify, refused], faults)
    assert_passes(result)
    assert senders(result, "CLAIM_ADD") == senders(result, "CLAIM_REVOKE") == [issuer]


def test_a_bank_is_certified_by_another_bank(run):
    result = run(['certify = "bank-a", as = "accredited"'])
    assert_passes(result)
    assert senders(result, "CLAIM_ADD") == ["bank-b"]


@pytest.mark.parametrize("faults", ["", 'faults = ["crash node=leader at=19s for=20s"]'])
def test_a_sale_reserves_both_sides_until_it_settles(run, faults):
    sale = 'sell = "500 USD BOND", from = "ann", to = "bank-a", for = "90 USD"'
    steps = [
        f'at = "2s", {sale}, settle_at = "20s"',
        'at = "10s", pay = "11 USD", from = "bank-a", to = "bank-b", expect_code = "E_FREE_BAL"',
        'at = "10s", pay = "1 USD BOND", from = "ann", to = "bank-b", expect_code = "E_FREE_BAL"',
    ]
    assert_passes(run(steps, faults, balances("ann: 1090 USD", "bank-a: 1500 USD BOND")))


@pytest.mark.parametrize("options", ["", ", wait = false", ", queue = true"])
def test_a_sale_for_a_later_day_is_priced_for_that_day_and_settles_on_time(run, options):
    # The coupon of 3 March stays with the seller. On 4 March, one day of 184 has accrued.
    sale = 'at = "10:00", sell = "500 USD BOND", from = "bank-a", to = "ann"'
    steps = [f"{sale}, settle_at = 2027-03-04T11:00:00{options}"]
    lines = 'workload = [{ kind = "days" }, { kind = "coupons" }]', balances("ann: 524.86 USD")
    result = run(steps, *lines, duration="4d")
    assert_passes(result)
    assert [row["outcome"] for row in result.settlements.rows() if row["kind"] == "trade"] == [
        "on-time"
    ]


def test_a_sale_for_a_later_day_expires_a_day_after_that(run):
    sale = 'at = "10:00", sell = "500 USD BOND", from = "bank-a", to = "ann", for = "1 USD"'
    steps = [f'{sale}, settle_at = "50h", expect_code = "E_DEADLINE"']
    faults = 'faults = ["crash node=bank-a at=49h for=30h"]'
    assert_passes(run(steps, faults, balances("ann: 1000 USD"), duration="4d"))


@pytest.mark.parametrize("faults", ["", LEADER_CRASH])
def test_queued_deals_settle_by_netting_or_once_they_are_funded(run, faults):
    steps = [
        'pay = "500 USD", from = "bank-a", to = "bank-b", queue = true',
        'pay = "450 USD", from = "bank-b", to = "bank-a", queue = true',
        'sell = "100 USD BOND", from = "ann", to = "bank-a", for = "80 USD", queue = true',
        'issue = "30 USD", to = "bank-a"',
    ]
    expected = balances("bank-a: 0 USD", "bank-a: 1100 USD BOND", "bank-b: 150 USD")
    assert_passes(run(steps, faults, expected))


UNFUNDED = 'pay = "500 USD", from = "bank-a", to = "bank-b", queue = true'


@pytest.mark.parametrize(
    ("steps", "codes"),
    [
        ([UNFUNDED], ["no result"]),
        ([f'{UNFUNDED}, reference = "x"'] * 2, ["no result"] * 2),
        (
            [UNFUNDED, 'at = "9s", tx = "PAYMENT_CANCEL", from = "bank-a", body.id = "bank-a#1"'],
            ["E_STATE"],
        ),
        (
            ['sell = "200 USD BOND", from = "ann", to = "bank-a", queue = true'],
            ["E_DEADLINE"],
        ),
    ],
)
def test_a_queued_deal_that_never_settles_fails_the_run(run, steps, codes):
    result = run(steps, 'workload = [{ kind = "days" }]', duration="3d")
    assert [line.step.code for line in result.summary.expectations if not line.ok] == codes
    assert result.exit_code == 1


def test_a_repeated_queued_payment_is_paid_once(run):
    steps = [*[f'{UNFUNDED}, reference = "x"'] * 2, 'issue = "900 USD", to = "bank-a"']
    assert_passes(run(steps, balances("bank-b: 600 USD")))


@pytest.mark.parametrize(
    ("step", "field", "words"),
    [
        ('certify = "ann", as = "acredited"', "as", '"accredited"'),
        ('certify = "ann", as = "approval"', "as", "CLAIM_ADD"),
        ('certify = "ann"', "as", "missing"),
        ('certify = "ann/cash", as = "accredited"', "certify", "expected a party"),
        ('halt = "leger"', "halt", '"ledger"'),
        ('freeze = "ann", amount = "5 EUR"', "amount", "EUR"),
        ('pay = "1 USD BOND", from = "ann", to = "bank-a", queue = true', "queue", "cash"),
        (
            'sell = "1 USD BOND", from = "ann", to = "bank-a", settle_at = "0s"',
            "settle_at",
            "when the sale begins",
        ),
    ],
)
def test_a_mistake_is_reported_at_its_field(step, field, words):
    with pytest.raises(ScenarioErrors) as raised:
        load_text(text_of([step]), "acts.toml")
    (error,) = raised.value.errors
    assert error.path.endswith(f"steps[0].{field}")
    assert words in error.message


def test_the_prompt_reads_the_new_fields():
    freeze = read_verb("freeze", ["ann", "amount", "5", "USD", "order", "court", "7"])
    assert (freeze.amount, freeze.order) == ("5 USD", "court 7")
    payment = read_verb(
        "pay", ["amount=5", "USD", "from", "a", "queue", "to", "b", "reference", "order", "7"]
    )
    assert (payment.pay, payment.queue, payment.reference) == ("5 USD", True, "order 7")
    scenario = load_text(text_of(['halt = "ledger"']), "acts.toml")
    sale = read_verb(
        "sell", ["1", "USD", "BOND", "from", "a", "to", "b", "settle_at", "00:02"], (), scenario
    )
    assert sale.settle_at == 120_000_000


def test_the_parties_of_the_test_kit_have_these_verbs(tmp_path):
    path = tmp_path / "acts.toml"
    path.write_text(MARKET)
    c = cluster(scenario=path)
    regulator, bank, ann = (c.party(id_) for id_ in ("regulator", "bank-a", "ann"))
    assert regulator.freeze("ann", amount="990 USD", order="court 7").ok
    assert ann.pay("20 USD", to="bank-a", queue=True, reference="rent").ok
    assert ann.receipt("rent").payment.status == "QUEUED"
    assert regulator.unfreeze("ann", amount="10 USD", order="court 7").ok
    assert ann.receipt("rent").payment.status == "SETTLED"
    assert regulator.halt("ledger").ok
    assert bank.certify("ann", as_="accredited").code == "E_PAUSED"
    assert regulator.resume("ledger").ok
    assert regulator.seize("980 USD", from_="ann", to="bank-b", order="court 7").ok
    assert bank.certify("ann", as_="accredited").ok
    assert bank.sell("100 USD CLUB", to="ann", for_="5 USD", queue=True).ok
    assert ann.sell("100 USD BOND", to="bank-b", for_="5 USD", settle_at="00:01").ok
    assert c.now_us > 60_000_000
    assert ann.balance().free("CLUB") == 100_00
    assert bank.decertify("ann", as_="accredited").ok
    assert bank.pay("100 USD CLUB", to="ann").code == "E_TOPIC"
    assert saved_digest(c) == c.digest


def test_a_typed_verb_upgrades_the_rules_only_if_it_needs_to():
    c = cluster(scenario={"schema": 6, "duration": "60s", "genesis": {"rules_version": 1}})
    dealer = c.party("dealer-a")
    plain = dealer.pay("1 PKR", to="dealer-b")
    queued = dealer.pay("1 PKR", to="dealer-b", queue=True)
    assert (plain.code, plain.height) == ("OK", 1)
    assert (queued.code, queued.height) == ("OK", 3)  # Block 2 has the upgrade.
