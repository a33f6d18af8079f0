"""The answers of a comparison of designs, on a market whose costs are known by hand."""

import pytest

from chainsim.studies.designs.ranking import strengths, unproven_winners, with_best_marked
from chainsim.studies.designs.study import DesignStudy
from chainsim.studies.designs.values import (
    Cell,
    Chance,
    Currency,
    Finality,
    Institutions,
    LeftOut,
    Loss,
    Question,
    Reason,
    StandbySite,
    StateAlone,
    Threat,
    YearlyDowntime,
)
from chainsim.support import stopping
from chainsim.support.exit_codes import Refused
from tests.unit.studies.designs.small_designs import (
    MARKET,
    SITE,
    compared,
    design,
    payments,
    setting,
)

pytestmark = pytest.mark.usefixtures("shared_runs")

MINUTE_US = 60_000_000
ATTACKS = (
    Question.CAN_HALT,
    Question.CAN_BLOCK_FREEZE,
    Question.CAN_BLOCK_REMOVAL,
    Question.OPEN_ATTACKS,
)
MONEY = (Question.WORST_FAILED, Question.WORST_LATE)
BIRCH_IS_DOWN = "crash birch at=2027-03-11T14:30 for=2h"
NO_ASSETS = """
schema = 6
duration = "5s"
validators = 4
cities = ["karachi", "dubai"]
consensus.signatures = "fast"
workload = [{ kind = "requests", rate = "5/s", stop = "2s" }]
"""


def seats(*owners):
    """A setting for banks' seats, one for each entry of ``owners``; "" is a seat's own owner."""
    tables = [{"id": "cb", "role": "central-bank", "city": "north"}]
    for number, owner in enumerate(owners):
        tables.append({"id": f"b{number}", "role": "bank", "city": "south", "owner": owner})
    return setting("validators", tables)


def until(question, *designs, **options):
    """The comparison after a Ctrl-C that comes as soon as ``question`` is answered."""
    study = DesignStudy(designs, **options)

    def on_row(row):
        if row.question is question:
            stopping.interrupt()

    with stopping.interrupt_scope(), pytest.raises(stopping.Abandoned):
        study.run(1, on_row)
    return study.comparison()


def answers(comparison, question):
    (row,) = (row for row in comparison.rows if row.question is question)
    return [cell.value for cell in row.cells]


def left_out_at_once(*designs, **options):
    *known, _unfinished = DesignStudy(designs, **options).comparison().left_out
    return known


@pytest.mark.parametrize(
    ("findings", "best"),
    [
        ([Finality(100), Finality(105), Finality(106)], [True, True, False]),
        ([Institutions(2), Institutions(3)], [False, True]),
        ([Threat(Chance.POSSIBLY), Threat(Chance.YES), Threat(Chance.NO)], [False, False, True]),
        ([Loss(1, 0, None), Loss(0, 10**6, 5)], [False, True]),
        ([Loss(100, 9, 5), Loss(104, 0, None)], [False, True]),
    ],
)
def test_the_best_answers_are_those_within_five_percent(findings, best):
    assert [cell.is_best for cell in with_best_marked([Cell(f, "") for f in findings])] == best


@pytest.mark.parametrize(("bounds", "unproven"), [("10", [0]), ("01", []), ("11", []), ("00", [])])
def test_a_lower_bound_does_not_beat_an_exact_figure(bounds, unproven):
    cells = [Cell(YearlyDowntime(1 + n, bound == "1"), "") for n, bound in enumerate(bounds)]
    assert unproven_winners(with_best_marked(cells)) == unproven


@pytest.mark.slow
def test_an_institution_with_several_seats_counts_once():
    comparison = until(
        Question.FEWEST_TO_FORK,
        design("five", seats("", "", "", "")),
        design("seven", seats("cb", "cb", "", "", "", "")),
        design("sixteen", seats("cb", *[""] * 14)),  # `seats` lists no group of five owners
        design("one leader", "consensus.leaders=mof"),
    )
    fork = answers(comparison, Question.FEWEST_TO_FORK)
    assert [answer.count for answer in fork] == [3, 1, 5, 2]
    assert fork[:2] == [Institutions(3), Institutions(1, ("cb",))]
    assert answers(comparison, Question.FEWEST_TO_HALT)[3] == Institutions(1, ("mof",))


@pytest.mark.slow
def test_the_state_alone_needs_a_quorum_and_a_leader_and_an_interrupt_keeps_that_row():
    comparison = until(
        Question.STATE_ALONE,
        design("owner", seats("cb", "cb", "")),
        design("banks lead", seats("cb", "cb", ""), "consensus.leaders=b2"),
        design("two seats", seats("cb", "", "")),
        faults=[BIRCH_IS_DOWN],
    )
    assert answers(comparison, Question.STATE_ALONE) == list(map(StateAlone, (True, False, False)))
    assert comparison.designs[0].attackers == ("b2",)  # role:bank would include the state's seats
    (left,) = comparison.left_out
    assert (left.reason, left.faults) == (Reason.INTERRUPTED, (BIRCH_IS_DOWN,))
    assert {*left.questions, *(row.question for row in comparison.rows)} == set(Question)


@pytest.mark.slow
def test_attacks_that_raft_leaves_untried_count_and_a_design_of_the_state_alone_has_none():
    comparison = until(
        Question.OPEN_ATTACKS,
        design("raft", "consensus.protocol=raft"),
        design("state", seats("cb", "cb", "cb")),
    )
    assert answers(comparison, Question.CAN_HALT) == [Threat(Chance.POSSIBLY), Threat(Chance.NO)]
    assert [len(each.goals) for each in answers(comparison, Question.OPEN_ATTACKS)] == [10, 0]


@pytest.mark.slow
def test_attacks_count_only_goals_that_apply_and_tell_when_four_seats_must_remain():
    four, five = design("four", seats("cb", "cb", "")), design("five", seats("cb", "cb", "", ""))
    comparison = until(Question.OPEN_ATTACKS, four, five)
    assert [each.total for each in answers(comparison, Question.OPEN_ATTACKS)] == [8, 8]
    removal = answers(comparison, Question.CAN_BLOCK_REMOVAL)
    assert removal == [Threat(Chance.YES, is_by_minimum=True), Threat(Chance.YES)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("other", "late"),
    [
        ("validators[1].city=west", {"north": [30_00, 0], "south": [30_00, 30_00]}),
        ("name=same", {"south": [30_00, 30_00]}),
    ],
)
def test_a_city_that_ties_for_the_worst_loss_is_shown_if_the_designs_differ_in_it(other, late):
    # The payer is in the south, and the north has two of the first design's four seats.
    market = MARKET + payments(("15:00", "birch", "alder", 30))
    quick = "validators[3].owner=cb", "reliability.validator.mttr=1h"  # no attacks, no downtime
    comparison = compared(
        design("A", quick[0], source=market), design("B", *quick, other, source=market)
    )
    outages = comparison.outages
    assert {each.city: [cell.value.late for cell in each.cells] for each in outages} == late


@pytest.mark.slow
def test_standby_sites_shorten_the_halt_and_save_the_money():
    sites = [
        setting(f"{holder}.standby", SITE) for holder in ("validators[1]", "genesis.parties[2]")
    ]
    no_attacks = "validators[3].owner=cb"
    comparison = compared(
        design("plain", no_attacks), design("standby", no_attacks, *sites), faults=[BIRCH_IS_DOWN]
    )
    halts = [answer.halts for answer in answers(comparison, Question.FATAL_CITIES)]
    assert [(halt.city, round(halt.halt_us / MINUTE_US)) for (halt,) in halts] == [
        ("north", 120),
        ("north", 20),
    ]
    assert [each.amount for each in answers(comparison, Question.WORST_FAILED)] == [70_00, 0]
    worst_late, _ = answers(comparison, Question.WORST_LATE)
    late = comparison.outages[worst_late.outage].cells[0].value
    assert (worst_late.amount, late.late, round(late.late_us / MINUTE_US)) == (30_00, 30_00, 60)
    own = comparison.outages[-1]
    assert [(cell.value.late, cell.is_best) for cell in own.cells] == [(30_00, False), (0, True)]
    assert {Question.FATAL_CITIES, *MONEY} <= set(strengths(comparison)[1,])
    assert comparison.currency == Currency("EUR", 2, 9000)
    assert StandbySite(holder="birch", city="west", after_us=20 * MINUTE_US) in (
        comparison.designs[1].standbys
    )


@pytest.mark.slow
def test_a_harmed_asset_without_a_rate_is_named_since_the_amounts_leave_it_out():
    market = MARKET + payments(("15:00", "birch", "alder", 30)).replace("EUR", "GBP")
    pounds = ('genesis.currencies=["EUR","GBP"]', 'genesis.parties[2].balance=["90.00 GBP"]')
    own = (*pounds, 'validators=[{id="a"},{id="b"},{id="c"},{id="d"}]')  # no attacks, no search
    designs = design("A", *own, source=market), design("B", *own, source=market)
    comparison = compared(*designs, faults=[BIRCH_IS_DOWN])
    assert comparison.outages[-1].cells[0].value == Loss(0, 0, None)
    assert comparison.uncounted_assets == ("GBP",)


@pytest.mark.slow
def test_designs_without_assets_still_get_the_length_of_a_halt_from_a_run():
    comparison = compared(
        design("four", source=NO_ASSETS),
        design("one city", 'cities=["dubai"]', source=NO_ASSETS),
        length_us=5 * MINUTE_US,
    )
    four, one = answers(comparison, Question.FATAL_CITIES)
    assert {halt.city for halt in four.halts} == {"dubai", "karachi"}
    assert [round(halt.halt_us / MINUTE_US) for halt in one.halts] == [5]
    assert comparison.currency is None
    assert {left.reason for left in comparison.left_out} == {
        Reason.NO_STATE,
        Reason.NO_RELIABILITY,
        Reason.NO_ASSETS,
    }


@pytest.mark.slow
@pytest.mark.parametrize(
    ("other", "questions", "reason", "labels"),
    [
        (["reliability.validator.mttr=1h"], [Question.DOWNTIME], Reason.OTHER_RELIABILITY, ()),
        (["workload[0].per_usd={EUR=0.8}"], [*MONEY, Question.FINALITY], Reason.OTHER_BUSINESS, ()),
        (
            ['validators=[{id="a"},{id="b"},{id="c"},{id="d"}]', 'cities=["north"]'],
            [Question.STATE_ALONE, *ATTACKS],
            Reason.NO_STATE,
            ("B",),
        ),
        (
            ['validators=[{id="cb",role="central-bank"},{id="b"},{id="c"},{id="d"}]'],
            [Question.FATAL_CITIES, *MONEY],
            Reason.NO_CITIES,
            ("B",),
        ),
    ],
)
def test_a_row_that_cannot_be_compared_is_left_out_with_its_reason(
    other, questions, reason, labels
):
    left_out = left_out_at_once(design("A"), design("B", *other))
    assert left_out[0] == LeftOut(tuple(questions), reason, labels)


@pytest.mark.slow
def test_other_business_also_leaves_out_the_users_outage():
    other = design("B", source=MARKET + payments(("15:00", "birch", "alder", 31)))
    (left,) = left_out_at_once(design("A"), other, faults=[BIRCH_IS_DOWN])
    assert (left.reason, left.faults) == (Reason.OTHER_BUSINESS, (BIRCH_IS_DOWN,))


@pytest.mark.slow
def test_a_design_that_seats_refuses_loses_only_the_rows_of_seats():
    (left,) = left_out_at_once(design("A"), design("B", "consensus.quorum=4"))
    assert (left.reason, left.designs, len(left.questions)) == (Reason.REFUSED, ("B",), 5)


@pytest.mark.slow
def test_a_files_fault_is_ignored_even_if_the_design_lacks_its_node():
    faulty = 'faults=["crash sec at=2027-03-11T13:00 for=1h"]'
    assert not left_out_at_once(design("A", faulty), design("B", faulty, seats("", "", "")))


@pytest.mark.slow
def test_a_fault_or_an_attacker_is_refused_only_if_it_fits_no_design():
    pair = design("A"), design("B", seats("", "", ""))
    study = DesignStudy(pair, faults=["crash sec at=2027-03-11T13:00 for=1h"], group=["ex-a,b1"])
    assert [profile.attackers for profile in study.profiles] == [("ex-a",), ("b1",)]
    with pytest.raises(Refused, match="nobody"):
        DesignStudy(pair, faults=["crash nobody at=2027-03-11T13:00 for=1h"])
    with pytest.raises(Refused, match="nobody"):
        DesignStudy(pair, group=["ex-a", "nobody"])


@pytest.mark.slow
def test_profiles_list_only_the_further_settings_that_differ():
    changed = (
        "name=b",
        seats("", "", ""),
        "consensus.protocol=qbft",
        "genesis.parties[2].city=east",
    )
    first, second = DesignStudy([design("A"), design("B", *changed)]).profiles
    assert first.other_settings == {"genesis.parties[birch].city": '"south"'}
    assert second.other_settings == {"genesis.parties[birch].city": '"east"'}
    assert first.names == {"alder": "Alder Bank"}
