"""A shifted clock moves every way in which Python tells the date."""

import json
import subprocess

from chainsim.support.system import own_python

YEARS_OF_READINGS = """
import json, time
from datetime import UTC, date, datetime
from chainsim.support.shifted_clock import ShiftedClock

def years():
    seconds = [time.time(), time.time_ns() / 1e9]
    if hasattr(time, "clock_gettime"):
        seconds += [time.clock_gettime(time.CLOCK_REALTIME)]
    dates = [date.today(), datetime.today(), datetime.now(), datetime.now(UTC), datetime.utcnow()]
    texts = [time.strftime("%Y"), time.ctime(), time.asctime()]
    return [
        *(each.year for each in [*dates, *map(date.fromtimestamp, seconds)]),
        *(int(text[-4:]) for text in texts),
        time.localtime().tm_year,
        time.gmtime().tm_year,
    ]

before = years()
clock = ShiftedClock()
clock.shift_s = 1461 * 86_400  # four years
stated = [time.gmtime(0).tm_year, int(date(1999, 1, 1).strftime("%Y")), clock.was_read]
shifts = [late - early for early, late in zip(before, years())]
print(json.dumps([stated, sorted(set(shifts)), clock.was_read]))
"""


def test_each_reading_moves_and_is_noticed_but_a_stated_time_stays():
    command = [*own_python.PYTHON, "-c", YEARS_OF_READINGS]
    done = subprocess.run(command, env=own_python.environment(), capture_output=True, check=True)
    assert json.loads(done.stdout) == [[1970, 1999, False], [4], True]
