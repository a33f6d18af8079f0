"""The words and the page of a comparison of designs."""

import html
import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from chainsim.api.designs import save_page
from chainsim.studies.designs.memo.answers import Answer, answer_of
from chainsim.studies.designs.memo.page import page_of
from chainsim.studies.designs.memo.profiles import descriptions
from chainsim.studies.designs.memo.wording import Memo
from chainsim.studies.designs.values import (
    Chance,
    CityHalt,
    Currency,
    FatalCities,
    Finality,
    Institutions,
    LeftOut,
    Loss,
    OpenAttacks,
    Question,
    Reason,
    SharedOutage,
    Threat,
    WorstLoss,
)
from chainsim.support.exit_codes import Refused
from tests.unit.studies.designs.compared import (
    BILLION,
    MINUTE_US,
    SEATS,
    cells,
    comparison,
    largest,
    profile,
    row,
    seat,
    standby,
)

B_IS_SAFER = row(Question.FEWEST_TO_FORK, Institutions(2), Institutions(3))
A_IS_FASTER = row(Question.FINALITY, Finality(60_000), Finality(90_000))
TIE = row(Question.FINALITY, Finality(60_000), Finality(61_000))
B_LOSES_MORE = SharedOutage(fault="crash alder", cells=cells([Loss(0, 0, None), Loss(5, 0, None)]))


@pytest.mark.parametrize(
    ("compared", "verdict"),
    [
        (comparison(), "No question could be answered for all designs."),
        (comparison(TIE), "No design is better than another on these questions."),
        (
            comparison(B_IS_SAFER, TIE),
            "No design beats B on any of these questions. B is best at preventing a double spend.",
        ),
        (
            comparison(B_IS_SAFER, outages=(B_LOSES_MORE,)),
            "No design is best at everything. B is best at preventing a double spend.",
        ),
        (
            comparison(A_IS_FASTER),
            "No design beats A on any of these questions. A is best at speed.",
        ),
    ],
)
def test_a_design_is_unbeaten_only_if_it_is_best_in_every_question_and_outage(compared, verdict):
    assert Memo(compared).verdict() == verdict


def test_attacks_are_one_strength_only_if_the_same_designs_win_them_all():
    no, yes = Threat(Chance.NO), Threat(Chance.YES)
    halt = row(Question.CAN_HALT, no, yes)
    alike = Memo(comparison(halt, row(Question.CAN_BLOCK_FREEZE, no, yes)))
    assert alike.strengths() == [("A", "is best at resisting the private members' attacks.")]
    split = Memo(comparison(halt, row(Question.CAN_BLOCK_FREEZE, yes, no)))
    assert dict(split.strengths()) == {
        "A": "is best at preventing a deliberate halt.",
        "B": "is best at enforcing a freeze.",
    }


def test_only_a_row_without_a_tie_has_marks():
    rows = Memo(comparison(B_IS_SAFER, TIE)).question_rows()
    assert [[cell.is_marked for cell in it.cells] for it in rows] == [[False, True], [False, False]]


@pytest.mark.parametrize(
    ("currency", "answer"),
    [
        (Currency("PKR", 2, 1_600_000), Answer("4.00 billion PKR", "25.00 million USD")),
        (Currency("JPY", 0, 1_000_000), Answer("400.00 billion JPY", "4.00 billion USD")),
        (Currency("PKR", 2, None), Answer("4.00 billion PKR")),
        (Currency("USD", 2, 10_000), Answer("4.00 billion USD")),
    ],
)
def test_an_amount_is_also_in_dollars_if_it_has_a_rate(currency, answer):
    assert answer_of(WorstLoss(4 * BILLION, 0), profile("A"), currency) == answer


def test_the_amounts_of_a_row_share_one_scale():
    amounts = (WorstLoss(amount, 0) for amount in (BILLION // 10, 4 * BILLION, 0))
    (worded,) = Memo(comparison(row(Question.WORST_FAILED, *amounts))).question_rows()
    assert [cell.answers for cell in worded.cells] == [
        [Answer("0.10 billion PKR", "0.63 million USD")],
        [Answer("4.00 billion PKR", "25.00 million USD")],
        [Answer("nothing")],
    ]


def test_a_city_that_stops_no_ledger_is_no_claim_about_money():
    halts = row(Question.FATAL_CITIES, FatalCities(()), FatalCities((CityHalt("north", 9, ""),)))
    strength = "is best at keeping the ledger running when a city is lost."
    assert Memo(comparison(halts)).strengths() == [("A", strength)]


def test_a_cell_says_if_the_minimum_of_seats_blocks_a_removal():
    removal = row(Question.CAN_BLOCK_REMOVAL, Threat(Chance.YES, True), Threat(Chance.YES))
    (worded,) = Memo(comparison(removal)).question_rows()
    texts = [cell.text for cell in worded.cells]
    assert texts == ["the ledger's minimum of four seats does", "yes"]


def test_a_note_names_each_open_attack_once():
    few, more = OpenAttacks(("delay-freeze",), 8), OpenAttacks(("halt", "delay-freeze", "forge"), 8)
    assert Memo(comparison(row(Question.OPEN_ATTACKS, few, more))).notes()[-1] == (
        "The attacks not ruled out: in every design, to delay a freeze; "
        "in B also to halt the ledger and steal by forgery."
    )


def test_the_page_explains_only_the_protocols_that_it_names():
    page = page_of(Memo(comparison(designs=(profile("A"), profile("B", protocol="raft")))))
    assert re.findall(r"(\w+) withstands", page) == ["PBFT", "Raft"]


def test_an_added_outage_is_not_listed_as_the_loss_of_a_city():
    compared = largest()
    own = replace(compared.outages[0], fault="crash alder", city="", start=None)
    of_cities, added = Memo(replace(compared, outages=(*compared.outages, own))).outage_tables()
    assert (len(of_cities[1]), [each.brief for each in added[1]]) == (8, ["crash alder"])
    assert "city" not in added[0]


def test_the_worst_losses_keep_their_rows_if_more_cities_tie_than_fit():
    loss = replace(largest().outages[0], cells=B_LOSES_MORE.cells)
    outages = tuple(replace(loss, city=f"c{number}") for number in range(10))
    worst = row(Question.WORST_FAILED, WorstLoss(0, None), WorstLoss(5, 9))
    memo = Memo(comparison(worst, outages=outages))
    ((_, rows),) = memo.outage_tables()
    assert [int(each.brief[1]) for each in rows] == [*range(7), 9]
    assert "no room for 2 more outages" in memo.notes()[-1]


def test_an_outage_gives_both_what_fails_and_how_late_the_rest_is():
    losses = [Loss(BILLION // 2, 2 * BILLION, 75 * MINUTE_US), Loss(0, 0, None)]
    memo = Memo(comparison(outages=(SharedOutage(fault="crash alder", cells=cells(losses)),)))
    harmed, unharmed = memo.outage_rows()[0].cells
    assert memo.losses.unit() == Answer("in billion PKR", "(million USD)")
    assert harmed.answers == [
        Answer("0.50 fails", "(3.13)"),
        Answer("2.00 late, up to 1 h 15 min", "(12.50)"),
    ]
    assert unharmed.text == "all on time"


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({}, "As A."),
        ({"protocol": "raft"}, "As A, but the protocol is Raft."),
        (
            {"seats": (*SEATS[1:], seat("birch", "east"))},
            (
                "As A, but with 3 seats, 1 of them the state's: also Birch in East; "
                "no seat for Central Bank."
            ),
        ),
        ({"seats": (*SEATS[:2], seat("alder", "east"))}, "As A, but Alder's server is in East."),
        (
            {"standbys": (standby("alder", "Viña del Mar"),)},
            "As A, but Alder's server has a standby site in Viña del Mar after 20 min.",
        ),
        ({"seats": SEATS[::-1]}, "As A, but the seats are in another order."),
        (
            {"seats": (*SEATS[:2], seat("alder", "new-south", may_lead=False))},
            "As A, but only Central Bank and Ministry of Finance may lead.",
        ),
        (
            {"seats": (*SEATS[:2], seat("alder", "new-south", owner="birch"))},
            (
                "3 seats, 2 of them the state's: Central Bank and Ministry of Finance in North, "
                "Alder (owned by Birch) in New South; the protocol is PBFT; any seat may lead; "
                "no standby sites."
            ),
        ),
        (
            {"standbys": tuple(map(standby, ("cb", "cb.desk", "mof", "alder.desk")))},
            (
                "As A, but Central Bank, Ministry of Finance's server and Alder's own system have "
                "a standby site in West after 20 min."
            ),
        ),
    ],
)
def test_a_later_design_is_described_by_how_it_differs_from_the_first(fields, text):
    assert descriptions([profile("A"), profile("B", **fields)])[1] == text


def test_a_standby_site_that_a_later_design_lacks_is_named():
    first = profile("A", standbys=(standby("cb"), standby("alder")))
    second = profile("B", standbys=(standby("alder"),))
    assert descriptions([first, second])[1].endswith("; no standby site for Central Bank.")


def test_further_settings_are_named_with_their_party_and_value():
    first = {"consensus.request_timeout": '"2s"', "genesis.parties[birch].city": None}
    second = {"consensus.request_timeout": '"2s"', "genesis.parties[birch].city": '"east"'}
    texts = descriptions([profile("A", other_settings=first), profile("B", other_settings=second)])
    assert texts[0].endswith("; consensus request timeout: 2 s; city of Birch: not set.")
    assert texts[1] == "As A, but city of Birch: East."


def test_every_question_can_be_left_out_for_every_reason():
    left_out = tuple(LeftOut(tuple(Question), reason, ("B",), "{x}") for reason in Reason)
    assert len(set(Memo(comparison(left_out=left_out)).notes())) == len(Reason)


def test_a_note_names_the_assets_that_the_amounts_leave_out():
    (note,) = Memo(comparison(uncounted_assets=("GBP",))).notes()
    assert note == "The amounts leave out losses in GBP, for lack of a stated rate."


def test_each_cell_of_the_page_links_to_its_own_command():
    page = page_of(Memo(largest()))
    commands = dict(re.findall(r'<li id="([\w-]+)"><code>(.*?)</code>', page))
    linked = [commands[anchor] for anchor in re.findall(r'<td.*?<a href="#([\w-]+)"', page)]
    assert linked == [f"chainsim run {column}" for column in range(4)] * (len(Question) + 8)


def test_the_users_text_stays_text_on_the_page():
    text = '<b onclick="x">{{ 1 }} & {y}'
    design = profile(text, title=text, names={"alder": text}, seats=(seat("alder", text),))
    gap = LeftOut((Question.DOWNTIME,), Reason.REFUSED, (text,), text)
    page = page_of(Memo(comparison(B_IS_SAFER, designs=(profile("A"), design), left_out=(gap,))))
    assert text not in page
    assert f"<dt>{text}</dt>" in html.unescape(page)


def test_a_page_replaces_only_a_page_and_only_if_it_is_complete(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    first, second = Memo(comparison(TIE)), Memo(comparison(B_IS_SAFER))
    assert save_page(first, None) != save_page(second, None)

    target = Path("memo.html")
    assert save_page(first, target) == save_page(second, target) == target
    gap = LeftOut((Question.DOWNTIME,), Reason.INTERRUPTED)
    assert save_page(Memo(comparison(TIE, left_out=(gap,))), target) != target
    assert target.read_text("utf-8") == page_of(second)

    target.write_text("<!DOCTYPE html><title>My own memo</title>")
    with pytest.raises(Refused, match="was not overwritten"):
        save_page(first, target)
