"""Tells the author of a subclass of PBFT's replica which rules the checks don't apply to it.

A subclass may change PBFT's rules on purpose. So it doesn't inherit ``Declaration.specified``, the
flag by which a protocol promises to follow them, and the checks that rely on the flag are off.
"""

from consensus.declaring.lookup import declaration_of, find_protocol, is_external


def lost_checks_note(protocol: str) -> str:
    """The checks that ``protocol`` lacks only because it is a subclass, and how to restore them.
    Empty for any other protocol."""
    if is_external(protocol) or declaration_of(protocol).specified:
        return ""
    inherited = getattr(find_protocol(protocol), "DECLARATION", None)
    if inherited is None or not inherited.specified:
        return ""
    return (
        f"{protocol} is a subclass of PBFT's replica, so these are not checked: the state after a "
        "restart, the quorum before each step, the admission of requests, the replica's "
        "invariants, PBFT's deadlines for progress and catching up, and the specification. "
        "To restore these checks, add DECLARATION = Replica.DECLARATION to the class."
    )
