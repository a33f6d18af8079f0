"""An outage's schedule, which screening measures once and then moves to each start."""

from chainsim.results.values.spans import Spans
from chainsim.studies.stress.screening.schedule import OutageSchedule


def test_moving_a_schedule_converts_the_equal_periods_of_many_clients_once():
    converted_us = []

    def later(at_us):
        converted_us.append(at_us)
        return at_us + 100

    savers = [f"saver-{number}" for number in range(50)]
    unserved = {saver: Spans([(1, 2)]) for saver in savers}
    unserved |= {"bank": Spans([(1, 2), (5, 6)]), "fund": Spans()}

    moved = OutageSchedule(unserved=unserved, halts=Spans([(1, 2)])).moved(later)

    assert {client: list(spans) for client, spans in moved.unserved.items()} == {
        **{saver: [(101, 102)] for saver in savers},
        "bank": [(101, 102), (105, 106)],
        "fund": [],
    }
    assert list(moved.halts) == [(101, 102)]
    assert converted_us == [1, 2, 1, 2, 5, 6]
