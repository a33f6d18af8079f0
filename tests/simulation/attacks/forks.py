"""Small scenarios that fork in different ways."""

from scenarios.loader import load_text
from scenarios.schema import Scenario

BASE = """
schema = 6
name = "forked"
calendar.day = "20s"
duration = "{duration}"
validators = {n}
genesis.include = "cash"
network.latency = {{ kind = "constant", value = "10ms" }}
workload = [
  {{ kind = "transfers", arrivals = "even", rate = "5/s", start = "500ms", stop = "{stop}" }},
]
expect = {{ safety = "ignore", liveness = "ignore" }}
faults = [{faults}]

[consensus]
checkpoint_interval = 2
window = 4
request_timeout = "500ms"
view_change_timeout = "500ms"
status_interval = "200ms"
signatures = "fast"
"""


def forked(faults: str, *settings: str, n: int = 4, stop_s: int = 2) -> Scenario:
    text = BASE.format(faults=faults, n=n, stop=f"{stop_s}s", duration=f"{stop_s + 2}s")
    return load_text(text, overrides=list(settings))


def conspiracy(helpers: list[str], left: list[str], right: list[str], more: str = "") -> str:
    """v0 shows one batch to ``left`` and another to ``right``, and ``helpers`` vote for both."""
    groups = [helpers + left, helpers + right]
    return f"""
{{ kind = "byzantine", node = "v0", behaviour = "equivocate", groups = {groups}{more} }},
{{ kind = "byzantine", nodes = {helpers}, behaviour = "accomplice" }},
"""


def forgetting(forgetful: list[str], sides: list[list[str]], turn_s: int = 3) -> str:
    """The ``forgetful`` lose their votes in crashes, and after each one join the next side."""
    faults = [f'{{ kind = "lost-fsync", nodes = {forgetful}, at = "0s" }}']
    for turn, side in enumerate(sides):
        others = [node for other in sides if other is not side for node in other]
        period = f'at = "{turn * turn_s}s", for = "{turn_s}s"'
        faults.append(f'{{ kind = "isolate", nodes = {others}, {period} }}')
        if turn:
            crash = f'kind = "crash", nodes = {forgetful}, at = "{turn * turn_s}s", for = "100ms"'
            faults.append(f"{{ {crash} }}")
    return ",\n".join(faults) + ",\n"
