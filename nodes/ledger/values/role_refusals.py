"""The refusals whose detail texts name roles, as typed values.

A receipt stores only the code E_ROLE, which many refusals share, and the ``detail``. That text is
hashed, so it must never change, and it has the ledger's own names for roles, such as ``sbp`` for
the central bank. From these values, outputs can say the same with the names that scenarios use.
"""

import msgspec


class WrongSender(msgspec.Struct, frozen=True):
    """No row of roles.csv lets this role send this type of transaction."""

    role: str
    transaction: str

    @property
    def detail(self) -> str:
        return f"{self.role} may not send {self.transaction}"


class WrongRegistration(msgspec.Struct, frozen=True):
    """The sender's role registers parties, but none with the ``new_role``."""

    role: str
    new_role: str

    @property
    def detail(self) -> str:
        return f"{self.role} may not register a party of role {self.new_role}"


class NoCosigner(msgspec.Struct, frozen=True):
    """No party with this role has co-signed."""

    role: str

    @property
    def detail(self) -> str:
        return f"{self.role} must co-sign"


class NoSecondAuthority(msgspec.Struct, frozen=True):
    """No authority of another role than the sender's has co-signed."""

    @property
    def detail(self) -> str:
        return "another of mof, sbp, pvara must co-sign"


RoleRefusal = WrongSender | WrongRegistration | NoCosigner | NoSecondAuthority
