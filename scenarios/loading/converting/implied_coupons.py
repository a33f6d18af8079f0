"""Adds the workload ``coupons`` to a scenario file that has a *governed* series.

Such a series names a contract, which may declare payments to the holders on any day. Only that
workload pays them, and no plan can tell whether there will be any. The loader later adds the
workload ``days``, as it does for any ``coupons``.
"""

from contextlib import suppress
from typing import Final

from nodes.ledger.values.records import CENTRAL_BANK
from scenarios.loading.reading.phase import Read
from scenarios.loading.user_notation.default_times import times_within
from scenarios.market.raw_genesis import RawGenesis
from scenarios.syntax.raw import Raw, table_at, tables
from scenarios.tables.genesis_spec import PARTY_ROLES
from scenarios.values.units import UnitError, parse_duration

_PAYING_KINDS: Final = ("coupons", "market")
"""The kinds of workload that pay what issuers owe."""


def add_coupons(read: Read) -> None:
    """Append the workload to the file's document, if it is needed."""
    document = read.document
    if not isinstance(document.get("workload", []), list) or not _lacks_coupons(document):
        return
    # A file that chainsim saved must repeat its run exactly, even if that run paid nothing.
    if read.request.is_stored or read.source.names_release:
        return
    coupons: Raw = {"kind": "coupons"}
    for workload in tables(document, "workload"):
        if workload.get("kind") == "days" and "start" in workload:
            coupons.setdefault("start", workload["start"])
    calendar = table_at(document, "calendar")
    if "day" in calendar and "hours" not in calendar:  # Opening hours get their own defaults later.
        with suppress(UnitError):  # The conversion reports it.
            coupons |= times_within("coupons", parse_duration(calendar["day"]))
    document.setdefault("workload", []).append(coupons)


def _lacks_coupons(document: Raw) -> bool:
    """Whether a series is governed, no workload pays it, and a central bank could do so."""
    genesis = RawGenesis(document)
    if not any("contract" in series for series in genesis.merged("series").values()):
        return False
    if any(map(_pays, tables(document, "workload"))):
        return False
    roles = (str(party.get("role")) for party in genesis.merged("parties").values())
    return CENTRAL_BANK in map(PARTY_ROLES.get, roles)


def _pays(workload: Raw) -> bool:
    """Whether a workload pays what is declared. The script of an explored market does so itself."""
    steps = tables(workload, "steps")
    return workload.get("kind") in _PAYING_KINDS or any(s.get("tx") == "PAY_DUE" for s in steps)
