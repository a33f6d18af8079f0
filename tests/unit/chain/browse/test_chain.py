"""``run.chain``: names, outcomes, lives and screens."""

import gc
import pickle
from decimal import Decimal
from functools import cache

import pytest
from rich.cells import cell_len

import chainsim
from chainsim.chain.browse.layout import Screen, Section, notebook_html, text_lines
from tests.cases import sized
from tests.properties.browsing import balances_agree, outcomes_agree
from tests.unit.chain.browse.scripts import BOND, FAST, payment, scripted


@cache
def gridlock():
    return chainsim.run("gridlock").chain


@pytest.mark.slow
def test_screens_of_gridlock(golden):
    names = (
        "",
        "9",
        "bank-b#2",
        "sell-1",
        "9.2",
        "bank-b",
        BOND,
        "slowest",
        "unsettled",
        "accounts",
    )
    screens = (f"$ show {name}".rstrip() + f"\n{gridlock().find(name)!r}\n" for name in names)
    golden("browse-gridlock.txt", "\n".join(screens))


@pytest.mark.slow
def test_a_queued_payment_with_the_code_ok_reads_as_expired():
    queued = gridlock().transaction("bank-b#2")
    assert (queued.code, queued.outcome, queued.postings) == ("OK", "expired", ())
    kinds = [event.kind for event in queued.life]
    assert kinds == ["sent", "proposed", "committed", "final", "expired"]


@pytest.mark.slow
def test_a_statement_has_exact_running_balances():
    [statement] = gridlock().account("bank-b/cash").statements
    assert statement.opening.major == Decimal("60.00")
    assert [line.balance.minor for line in statement.lines] == [7_000, 9_507_000, 7_000]


@pytest.mark.parametrize(
    ("guess", "name"),
    [
        *((guess, "bank-b#2") for guess in ("bank-b:2", "BANK-B 2", "tx bank-b#2", "4.0")),
        *((guess, "9") for guess in ("block 9", "#9", "last", "block latest")),
        *((guess, BOND) for guess in (BOND.lower(), "bond", f"holders of {BOND}")),
        ("bank b (fictional)", "bank-b"),
        (f"{BOND} holders", BOND),
        ("slowest transactions", "slowest"),
        ("too-large", "exchange-a#2"),
        ("trade sell-1", "bank-a#2"),
    ],
)
def test_a_first_guess_finds_what_it_means(guess, name):
    assert gridlock().find(guess) == gridlock().find(name)


def test_a_list_can_be_narrowed_to_one_kind_of_business():
    assert [entry.id for entry in gridlock().find("settled trades").transactions] == ["bank-a#2"]


def test_blocks_and_transactions_are_found_by_the_start_of_their_hash():
    for value in (gridlock().block(3), gridlock().transaction("bank-b#2")):
        assert gridlock().find(value.hash[:8].upper()) == value


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        ("bnk-b", "nearest names: bank-b"),
        ("pib-5y", f"nearest names: {BOND}"),
        ("paymnts", "nearest names: payments"),
        ("revised", r'"revised". For a list.*By outcome: settled.*Parties: .*bank-b.*Assets: '),
        ("bank-b#9", "last request of bank-b is bank-b#3"),
        ("9" * 30, "last block is 9"),
        ("' OR 1 --\0\udc80", "For a list"),
    ],
)
def test_an_unknown_name_gets_the_nearest_ones(name, hint):
    with pytest.raises(chainsim.Refused, match=hint):
        gridlock().find(name)


def test_the_chain_of_an_unsaved_run_outlives_the_run_and_verifies():
    chain = gridlock()
    gc.collect()
    assert chain.verify()
    assert [block.height for block in chain.blocks] == list(range(1, 10))
    assert "height=3" in repr(pickle.loads(pickle.dumps(chain.block(3))))


@pytest.mark.slow
def test_a_request_number_goes_before_the_equal_id_of_a_queued_payment():
    body = payment("bank-a", "bank-b", "900.00")
    chain = scripted(("bank-a", "TRANSFER", body), ("bank-a", "PAYMENT_QUEUE", body)).chain
    refused = chain.transaction("bank-a#1")
    assert (refused.outcome, refused.code) == ("refused", "E_FREE_BAL")
    assert "is the request bank-a#2" in refused.notes[-1]
    assert chain.find("payment bank-a#1").outcome == "waiting"


@pytest.mark.slow
def test_one_freeze_cancels_two_trades_although_its_stored_receipt_names_one():
    steps = []
    for number in range(3):
        bonds = {"source": "bank-a/bonds", "target": "bank-b/bonds", "amount": f"100000 PKR {BOND}"}
        trade = {"id": f"t{number}", "counterparty": "bank-b", "deadline": f"{50 + number}s"}
        trade |= {"delivery": bonds, "payment": payment("bank-b", "bank-a", "20.00")}
        steps += [("bank-a", "DVP_PROPOSE", trade), ("bank-b", "DVP_ACCEPT", {"id": trade["id"]})]
    freeze = {"account": "bank-b/cash", "amount": "40.00 PKR", "order": "court"}
    chain = scripted(*steps, ("sbp", "FREEZE", freeze)).chain
    outcomes = [chain.transaction(f"t{number}").outcome for number in range(3)]
    assert outcomes == ["waiting", "cancelled", "cancelled"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", sized([2, 47], range(50)))
def test_a_generated_market_ends_as_its_balances_and_settlements_say(tmp_path, seed):
    run = chainsim.run("explore-money", seed=seed, out=tmp_path)
    assert set(balances_agree(run)) == set(outcomes_agree(run)) == {""}


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["pbft", "qbft", "raft"])
def test_the_slowest_life_tells_the_crash_and_the_new_leader(tmp_path, protocol):
    changes = FAST | {"consensus.protocol": protocol, "workload[0].rate": "3/s"}
    changes["workload[0].arrivals"] = "even"
    run = chainsim.run("primary-crash", settings=changes, out=tmp_path)
    slowest = run.chain.transaction(run.chain.find("slowest").transactions[0].id)
    assert slowest.wait_us == max(run.requests["wait_us"])
    told = {event.kind: event.text for event in slowest.life}
    assert {"fault", "sent", "committed", "final"} <= told.keys()
    assert "sent-again" in told or protocol == "raft"  # whose election ends before a retry
    assert told.keys() & {"new-view-entered", "leader-elected"}
    assert told["proposed"] == f"proposed by {run.chain.block(slowest.height).proposer}"
    change, [crashed] = run.chain.blocks.leader_changes[0], run.summary.faults[0].nodes
    assert change.leader == run.chain.block(change.height).proposer != crashed
    assert change.cause == f"{crashed} is down"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rules", "faults", "leaders"),
    [
        (11, [], []),
        (11, ["crash node=v0 at=2s for=8s"], ["v1", "v0"]),
        (12, ["crash node=v0 at=2s for=8s"], ["v1"]),
    ],
)
def test_a_new_epoch_is_a_change_of_leader_if_it_hands_the_lead_back(
    tmp_path, rules, faults, leaders
):
    path = tmp_path / "admission.toml"
    path.write_text(
        f"""parties = ["ann"]
        genesis.rules_version = {rules}
        faults = {faults}
        steps = [
          {{ at = "3s", issue = "5 USD", to = "ann" }},
          {{ at = "15s", admit = "bank" }},
          {{ at = "25s", issue = "5 USD", to = "ann" }},
        ]"""
    )
    chain = chainsim.run(str(path), settings=FAST).chain
    assert chain.blocks.blocks[-1].epoch == 1
    assert [change.leader for change in chain.blocks.leader_changes] == leaders


@pytest.mark.slow
def test_requests_that_reached_no_block_can_be_opened():
    faults = [{"kind": "crash", "node": node, "at": "0s"} for node in ("v0", "v1")]
    chain = chainsim.run("gridlock", settings=FAST | {"faults": faults}).chain
    opened = chain.transactions(entry.id for entry in chain.find("unordered").transactions)
    assert opened[0].line == "bank-a asks to pay bank-b 80.00 PKR"
    assert {"fault", "outage", "sent"} <= {event.kind for event in opened[0].life}
    assert {value.hash is None for value in opened} == {True, False}
    assert "reached no block" in repr(chain)


@pytest.mark.slow
def test_a_life_has_the_outage_that_its_request_met_long_after_the_leader_crashed():
    scenario = {
        "duration": "30s",
        "parties": ["ann"],
        "network": {"latency": "20ms"},
        "faults": [{"kind": "crash", "node": "v0", "at": "2s"}],
        "steps": [{"at": "20s", "issue": "5 USD", "to": "ann"}],
    }
    run = chainsim.run(scenario, settings=FAST)
    # The run's list of outages has the stop at the time of the crash.
    assert [outage.from_us // 1_000_000 for outage in run.summary.service.measured.outages()] == [2]
    chain = run.chain
    [slowest] = chain.transactions([chain.find("slowest").transactions[0].id])
    outages = [event.at_us // 1_000_000 for event in slowest.life if event.kind == "outage"]
    assert outages == [20]


@pytest.mark.parametrize("width", [20, 80])
def test_any_text_fits_the_width_and_stays_text(width):
    text = "<b>\x1b[2J\n" + "銀行" * 30
    screen = Screen(text, [Section(text, [(text, "1.00", text), (text,)], ("a", ">b", "c"), 3)])
    lines = [line for line, _ in text_lines(screen, width, "see all")]
    assert max(map(cell_len, lines)) <= width
    assert "".join(lines).isprintable()
    assert "".join(lines).count("銀") == 5 * 30
    assert notebook_html(screen, "").count("&lt;b&gt;") == 5


@pytest.mark.slow
def test_a_logged_payment_that_stays_queued_is_the_slowest_and_keeps_its_reference(tmp_path):
    (log := tmp_path / "log.csv").write_text(
        "Ref,Timestamp,Sender,Receiver,Amount,Currency\n"
        "FT/21 003,2021-03-01 09:00:00,dealer-a,dealer-b,900000000,PKR\n"
        "P-2,2021-03-01 10:00:00,dealer-c,dealer-d,1,PKR\n"
    )
    (file := tmp_path / "log.toml").write_text(
        'schema = 6\nname = "log"\nduration = "12h"\nvalidators = 4\ngenesis.include = "cash"\n'
        'calendar = { start = 2021-03-01, day = "24h" }\n'
        f'workload = [{{ kind = "log", rows = "{log.name}", queue = true }}]\n'
    )
    chain = chainsim.run(file).chain
    slowest = chain.find("slowest").transactions[0]
    # It waits from 09:00 until the run ends at 12:00.
    assert (slowest.outcome, round(slowest.queued_us / 60e6)) == ("waiting", 180)
    assert chain.transaction(slowest.id).references[0] == "FT/21 003"


@pytest.mark.slow
def test_a_life_does_not_say_that_a_validator_asked_for_a_view_while_it_was_down(tmp_path):
    crash = {"kind": "crash", "nodes": ["v2", "v3"], "at": "1s", "for": "9s"}
    payment = {"at": "2s", "pay": "1 PKR", "from": "bank-a", "to": "bank-b"}
    scenario = {"schema": 6, "name": "halt", "validators": 4, "duration": "15s"}
    scenario |= {"genesis": {"include": "market"}, "faults": [crash], "steps": [payment]}
    chain = chainsim.run(scenario, settings=FAST, out=tmp_path).chain
    asked = [event for event in chain.transaction("bank-a#1").life if "asked for" in event.text]
    first, joined = asked
    assert first.at_us < 10_000_000 <= joined.at_us
    assert ["v2, v3" in event.text for event in asked] == [False, True]
    assert chain.find("delayed payments").transactions[0].id == "bank-a#1"
