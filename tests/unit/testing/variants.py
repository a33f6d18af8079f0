"""Builds variants of the shipped replicas, and reads the checks' verdicts on them."""


def variant(base, **members):
    """A subclass that keeps the declaration. A cluster imports it by name, so it is put here."""
    members = {"__module__": __name__, "DECLARATION": base.DECLARATION, **members}
    globals()["Variant"] = type("Variant", (base,), members)
    return globals()["Variant"]


def failed_checks(c, kind=None):
    """The names of the checks that fail so far, or of those of one ``kind``."""
    checks = c.result().checks
    return {check.name for check in checks if not check.ok and kind in (None, check.kind)}
