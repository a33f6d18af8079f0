"""Formats rounded quantities for display; ``scenarios.values.units`` formats exact ones."""


def rounded_us(us: int) -> int:
    """Rounds microseconds to the precision that ``seconds`` displays. Callers use it to find out
    whether two durations would look the same."""
    if us < 1000:
        return us
    if us < 999_950:  # more would be rounded to 1000 ms
        return _round_to_step(us, 100)
    if us < 100_000_000:
        return _round_to_step(us, 10_000)
    whole_us = _round_to_step(us, 1_000_000)
    return whole_us if whole_us < 3_600_000_000 else long_rounded_us(us)


def long_rounded_us(us: int) -> int:
    """Rounds microseconds to the precision that ``long_duration`` displays: to minutes from five
    minutes on, and to hours from two days on."""
    if us < 300_000_000:
        return rounded_us(us)
    minutes = _round_to_step(us, 60_000_000) // 60_000_000
    return 60_000_000 * (minutes if minutes < 48 * 60 else _round_to_step(minutes, 60))


def _round_to_step(value: int, step: int) -> int:
    return (value + step // 2) // step * step


def seconds(us: int | None) -> str:
    """Formats microseconds, rounding half up: ``41.3 ms``, ``2.5 s``, ``12 min 5 s``, ``4 h 2 min``
    or ``3 d 5 h``; ``never`` for None."""
    if us is None:
        return "never"
    us = rounded_us(us)
    if us < 1000:
        return f"{us} us" if us else "0 s"
    if us < 1_000_000:
        return f"{_format_in_units(us, 1000)} ms"
    if us < 100_000_000:
        return f"{_format_in_units(us, 1_000_000, places=2)} s"
    whole_s = us // 1_000_000
    if whole_s < 600:
        return f"{whole_s} s"
    if whole_s < 3600:
        return "{} min {} s".format(*divmod(whole_s, 60)).removesuffix(" 0 s")
    return long_duration(us)


def _format_in_units(value: int, unit: int, places: int = 1) -> str:
    """Formats ``value / unit`` with at most ``places`` decimals, rounding half up."""
    scale = 10**places
    whole, part = divmod((value * scale + unit // 2) // unit, scale)
    return f"{whole}.{part:0{places}d}".rstrip("0").rstrip(".")


def long_duration(us: int) -> str:
    """Like ``seconds``, but from five minutes on ``48 min``, ``4 h 2 min`` or ``3 d 5 h``."""
    if us < 300_000_000:
        return seconds(us)
    minutes = long_rounded_us(us) // 60_000_000
    if minutes < 60:
        return f"{minutes} min"
    if minutes < 48 * 60:
        return "{} h {} min".format(*divmod(minutes, 60)).removesuffix(" 0 min")
    return "{} d {} h".format(*divmod(minutes // 60, 24)).removesuffix(" 0 h")


def format_rate(per_hour: int, things: str = "") -> str:
    """Formats an hourly rate as ``19.8/s``, or as ``12/min`` or ``7/h`` if it is low. ``things`` is
    an optional plural noun, as in ``19.8 trades/s``."""
    per = f" {things}/" if things else "/"
    if per_hour < 60:
        return f"{per_hour}{per}h" if per_hour else f"under 1{per}h"
    if per_hour < 3000:
        return f"{_format_in_units(per_hour, 60)}{per}min"
    if per_hour < 36_000:
        return f"{_format_in_units(per_hour, 3600, places=2)}{per}s"
    return f"{_format_in_units(per_hour, 3600)}{per}s"


def percent(part: int | None, whole: int | None) -> str:
    """Formats a ratio as ``62 %``, or from 300 % as ``21 times``; "-" if it is undefined."""
    if part is None or not whole:
        return "-"
    if part >= 3 * whole:
        return f"{(part + whole // 2) // whole:,} times"
    return f"{(100 * part + whole // 2) // whole} %"


def percent_up(part: int, whole: int | None, places: int = 2) -> str:
    """Formats the use of a limit, rounded up so that no excess is hidden; "-" without a limit."""
    return f"{-(-part * 100 * 10**places // whole) / 10**places:.{places}f} %" if whole else "-"


def byte_count(count: int) -> str:
    """Formats a size in decimal units: ``812 B``, ``41.3 kB``, ``2.5 MB``."""
    for unit, size in (("TB", 10**12), ("GB", 10**9), ("MB", 10**6), ("kB", 10**3)):
        if count >= size:
            return f"{_format_in_units(count, size)} {unit}"
    return f"{count} B"


def format_ppm_percent(ppm: int) -> str:
    """Formats parts per million as a percentage: ``999_500`` gives ``99.95 %``."""
    return f"{ppm // 10_000}.{ppm % 10_000 // 100:02d} %"


def grouped(number: str) -> str:
    """Adds separators to a stored decimal number: ``1913.148`` gives ``1,913.148``."""
    whole, point, part = number.partition(".")
    return f"{int(whole):,}{point}{part}" if whole.isdecimal() else number


def plural(count: int, noun: str) -> str:
    """Formats a count with its noun: ``1 request``, ``2,000 requests``."""
    return f"{count:,} {noun}{'' if count == 1 else 's'}"
