"""Finds the block that ``chainsim show --at WHEN`` means, and the chain that ends with it.

A time or a date means the last block whose signed timestamp is not later than it. The genesis
counts as block 0. A moment outside the stored chain is refused, because the ledger's state at that
moment is unknown.
"""

import datetime
import re
from bisect import bisect_right
from collections.abc import Callable
from typing import Final

from chainsim.chain.browse.source import Source
from chainsim.chain.state import NoCode, NoState, OtherCode, state_after
from chainsim.support.exit_codes import Refused
from chainsim.support.text.foreign import sanitise_line
from scenarios.values.units import UnitError, is_bare_clock, parse_duration, parse_moment

When = int | str | datetime.date | datetime.timedelta
"""A block's height, a date, a local date and time, a time since the start, or the text of one."""
_FORMS: Final = "a block like 12, a time like 90s or 2027-11-15T10:30, or a date like 2027-11-15"
_NO_DATES: Final = "it has no dates; expected a block like 12, or a time like 90s"


def source_as_of(source: Source, when: When) -> Source:
    """The part of an open chain up to ``when``. Raises ``Refused``."""
    text = str(when).strip()
    if isinstance(when, datetime.timedelta):  # ``str`` gives "0:01:30", which reads as a clock time
        text = f"{when // when.resolution}us"
    try:
        height = _height_at(source, text)
        return source.ending_with(state_after(source.database, source.origin, height))
    except NoCode as error:
        # Nothing is wrong with the run or the moment, so the message doesn't name the run.
        need = f'the state at "{text}" is computed from the blocks up to then'
        raise Refused(sanitise_line(f"{need}, and {error}")) from None
    except (UnitError, OtherCode) as error:
        problem = str(error)
    except NoState as reason:
        remedy = "Run its scenario.toml again"
        if source.is_deployed:
            remedy = "Use the folder of a validator that has all blocks"
        problem = f"the ledger's state then is unknown, because {reason}. {remedy}"
    raise Refused(sanitise_line(f'{source.name} can\'t be shown at "{text}": {problem}'))


def _height_at(source: Source, text: str) -> int:
    """The height of the block that a text means. Raises ``UnitError`` and ``NoState``."""
    if text.lower() in ("genesis", "last"):
        return source.height if text.lower() == "last" else 0
    if re.fullmatch(r"[0-9]{1,18}|[0-9]{1,3}(,[0-9]{3}){1,5}", text):
        if (height := int(text.replace(",", ""))) > source.height:
            raise UnitError(f"its last block is {source.height:,}; expected {_FORMS}")
        return height
    first_day = source.date(0)
    last_day = source.date(source.end_us) or first_day
    if is_bare_clock(text) and (first_day is None or first_day != last_day):
        example = f"expected a date with the clock time, like {first_day}T10:30"
        raise UnitError(example if first_day else _NO_DATES)
    moment = parse_moment(text, first_day, "00:00")
    if moment is None:
        at_us = parse_duration(text, _FORMS)
    elif first_day is None or last_day is None:
        raise UnitError(_NO_DATES)
    elif text == moment.date().isoformat():
        return _last_height(source, moment.date(), lambda at_us: source.date(at_us) or first_day)
    elif not first_day <= moment.date() <= last_day:
        raise _outside_error(source)
    else:
        at_us = source.time_of(moment)
    # Block times are shown cut to milliseconds. Comparing in that unit ensures that a time copied
    # from the output selects its own block.
    return _last_height(source, at_us // 1000, lambda at_us: at_us // 1000)


def _last_height[Moment: (int, datetime.date)](
    source: Source, moment: Moment, moment_of: Callable[[int], Moment]
) -> int:
    """The last block up to a moment. ``moment_of`` converts a block time to the moment's unit."""
    if not moment_of(0) <= moment <= moment_of(source.end_us):
        raise _outside_error(source)
    headers = list(source.headers.values())
    count = bisect_right(headers, moment, key=lambda header: moment_of(header.time_us))
    height = headers[count - 1].height if count else 0
    # The time of a missing block is unknown, so it may lie before the moment too.
    if height < source.height and height + 1 not in source.headers:
        raise NoState(f"this copy lacks block {height + 1:,}")
    return height


def _outside_error(source: Source) -> UnitError:
    start, end = source.moment_text(0), source.moment_text(source.end_us)
    return UnitError(f'it is known only from {start} to {end}; for these, use "0" and "last"')
