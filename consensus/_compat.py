"""Released import paths of modules that have moved within ``consensus``."""

from typing import Final

from consensus.support.module_aliases import alias_modules

MOVED: Final = {
    "agreement_messages": "messages.agreement",
    "catch_up_messages": "messages.catch_up",
    "common.guard": "accountability.sign_guard",
    "common_messages": "messages.common",
    "configurations": "replica_state.configurations",
    "cycles": "support.cycles",
    "evidence": "accountability.evidence",
    "external": "declaring.external",
    "forensics": "accountability.forensics",
    "lazy": "support.lazy",
    "opaque": "declaring.opaque",
    "pbft.guard": "pbft.core",
    "promises": "replica_state.promises",
    "proof_messages": "messages.proofs",
}

alias_modules("consensus", MOVED)
