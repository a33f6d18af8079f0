"""Finds the last stock report that a scenario's vault makes before a given time.

Commodity tokens are backed by goods in a vault. Before tokens are minted, the planner normally has
the vault *attest* (certify) as much stock as they need. But a scenario may state the real stock in
a *report*, with the verb (scenario action) ``attest`` or a scripted VAULT_REPORT. An automatic
attestation after that would hide a reported shortfall. So the verb ``issue`` and the ``commodity``
workload first look here for a report. If there is one, the vault only confirms the remaining stock.
"""

from bisect import bisect_right, insort
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from operator import attrgetter
from typing import Final, NamedTuple

from nodes.ledger import transactions as tx
from nodes.ledger.values.codes import OK
from scenarios.verbs.governance import Governance
from scenarios.verbs.names import Names
from scenarios.verbs.parts import authority
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError
from scenarios.verbs.surroundings import Surroundings


class PlannedReport(NamedTuple):
    """An ``attest``, or a script's VAULT_REPORT, that is meant to succeed."""

    at_us: int
    vault: str
    series: str


class Reports:
    """Collects the vault reports of scripts and of verbs, including verbs yet to be planned."""

    def __init__(self, surroundings: Surroundings, names: Names, governance: Governance) -> None:
        self._surroundings: Final = surroundings
        self._names: Final = names
        self._governance: Final = governance
        self._of_verbs: Final[dict[str, list[PlannedReport]]] = defaultdict(list)
        """Series -> the reports of verbs, sorted."""

    def note(self, verb: Verb, at_us: int) -> None:
        """Record the report of an ``attest`` that is due at ``at_us``, unless the scenario expects
        it to be refused. Raises ``VerbError``."""
        if verb.expect_code in (None, "", OK, ANY_CODE):
            series = self._names.money(verb.subject, "attest").asset
            at_us = max(at_us, self._surroundings.first_issue_us)
            report = PlannedReport(at_us, authority(self._names, verb, "vault"), series)
            insort(self._of_verbs[series], report)

    def foresee(self, verbs: Iterable[Verb]) -> None:
        """Record in advance the reports among ``verbs``, whose workload is not planned yet."""
        at_us = 0
        for verb in verbs:
            if verb.at is not None:  # A verb without a time follows the one above it.
                at_us = verb.at
            if verb.attest and self._surroundings.days.has_days:
                with suppress(VerbError):  # The error is raised when that workload is planned.
                    self.note(verb, at_us)

    def latest(self, series: str, at_us: int) -> PlannedReport | None:
        """The last report of a series up to a time, or None. Reports that the ledger will refuse
        are skipped: the sender is no vault, or the ledger's rules don't have VAULT_REPORT yet."""
        of_verbs = self._of_verbs[series]
        reports = []
        for index in reversed(range(bisect_right(of_verbs, at_us, key=attrgetter("at_us")))):
            if self._names.roles.get(of_verbs[index].vault) == "vault":
                reports.append(of_verbs[index])
                break
        for sent_us, sender, body, *_ in self._surroundings.scripted_reports:
            if (
                isinstance(body, tx.VaultReport)
                and self._governance.rules_before(sent_us) >= body.SINCE
            ):
                reports.append(PlannedReport(sent_us, sender, body.series))
        for report in sorted(reports, reverse=True):
            is_valid = self._names.roles.get(report.vault) == "vault"
            if is_valid and report.series == series and report.at_us <= at_us:
                return report
        return None
