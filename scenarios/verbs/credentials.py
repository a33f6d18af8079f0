"""Chooses who gives or revokes a party's credential, for the verbs ``certify`` and ``decertify``.

The ledger calls a credential a *claim*, its kind (such as "accredited") a *topic*, and the party
that gives it its *issuer*. The policy ``claim_topics`` lists the roles and parties that are trusted
to issue each topic. Only its issuer can revoke a claim.
"""

from typing import Final

from nodes.ledger.compliance.claims import APPROVAL
from nodes.ledger.genesis import Genesis
from nodes.ledger.values.codes import OK
from scenarios.errors import did_you_mean, quoted
from scenarios.tables.genesis_spec import plain_role
from scenarios.verbs.governance import Governance
from scenarios.verbs.names import Names
from scenarios.verbs.spec import ANY_CODE, Verb, VerbError


class Credentials:
    """Knows the trusted issuers, and remembers the credentials that earlier verbs have given."""

    def __init__(self, genesis: Genesis, names: Names, governance: Governance) -> None:
        self._names: Final = names
        self._governance: Final = governance
        self._trusted: Final[dict[str, list[str]]] = {}
        """Topic -> the roles and ids of its trusted issuers."""
        for entry in genesis.policies.claim_topics:
            self._trusted.setdefault(entry.topic, []).extend(entry.issuers)
        self._given_by: Final[dict[tuple[str, str], str]] = {}
        """(party, topic) -> the issuer in the latest ``certify``."""

    def issuer(self, verb: Verb) -> str:
        """The party that sends a ``certify`` or a ``decertify``. Raises ``VerbError``.

        That is the party in ``by``, or for a ``decertify`` the one that gave the credential.
        Otherwise it is a trusted issuer other than the credential's holder. Issuers that are
        registered and licensed by then are preferred, and among them the holder's custodian.
        """
        party, topic = self._governance.party(verb.subject, verb.kind), self._topic(verb)
        if verb.by is not None:
            return self._names.owner(verb.by, "by")
        if verb.decertify and (party, topic) in self._given_by:
            return self._given_by[party, topic]
        roles, trusted = self._names.roles, self._trusted[topic]
        candidates = [id_ for name in trusted for id_ in roles if name in (id_, roles[id_])]
        # The sort is stable, so equally suitable issuers stay in the order of the policy.
        custodian = self._names.custodian(party)
        candidates.sort(key=lambda id_: (not self._governance.may_act(id_), id_ != custodian))
        for id_ in candidates:
            if id_ != party:
                return id_
        allowed = " or ".join(map(plain_role, trusted))
        problem = f"no other party may certify {party} as {topic}"
        raise VerbError(verb.kind, f"{problem}; that needs {allowed}, as claim_topics says")

    def on_certified(self, verb: Verb, issuer: str) -> None:
        """Remember the issuer of a ``certify``, unless the verb is meant to fail."""
        if verb.expect_code in (None, "", OK, ANY_CODE):
            self._given_by[verb.subject, str(verb.as_)] = issuer

    def _topic(self, verb: Verb) -> str:
        topic = str(verb.as_)
        if topic == APPROVAL:
            problem = "an approval names a series and an amount"
            raise VerbError("as", f"{problem}; send it as CLAIM_ADD, and revoke it as CLAIM_REVOKE")
        if topic not in self._trusted:
            known = [other for other in self._trusted if other != APPROVAL]
            hint = did_you_mean(topic, known) or "; add it to genesis.policies.claim_topics"
            raise VerbError("as", f"unknown credential {quoted(topic)}{hint}")
        return topic
