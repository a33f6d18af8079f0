"""Runs a small network with faults, and finds its periods of impaired service."""

from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import summarise
from scenarios.loader import load_text

SECOND = 1_000_000


def run(faults="", *settings, rate="5/s", stop="20s", duration="1m", n=4):
    day = "" if any("calendar.day" in line for line in settings) else 'calendar.day = "20s"'
    text = f"""
    schema = 6
    name = "case"
    {day}
    duration = "{duration}"
    ends_with_work = true
    validators = {n}
    consensus.signatures = "fast"
    workload = [{{ kind = "transfers", arrivals = "even", rate = "{rate}", stop = "{stop}" }}]
    faults = [{faults}]
    """ + "\n".join(settings)
    scenario = load_text(text, "case")
    return summarise(scenario, build(scenario, memoise=True).run(), 0)


def impaired(summary):
    return [period for period in summary.service.periods if period.state != "serving"]
