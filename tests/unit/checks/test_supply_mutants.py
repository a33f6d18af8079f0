"""The audit of money catches a ledger that mints or burns wrongly for a contract."""

import pytest

from nodes.ledger.compliance import programme
from nodes.ledger.contracts import supply
from nodes.ledger.execution import Ledger
from nodes.ledger.issuance import minting
from tests.mutants.edits import Edit, dropped_guard, table
from tests.unit.ledger.contracts.minting import CASES


def mint(right: str, wrong: str = "(") -> Edit:
    return supply, "mint_units", right, wrong


def burn(right: str, wrong: str = "(") -> Edit:
    return supply, "burn_hold", right, wrong


def unchecked(check: str) -> Edit:
    return minting, "check_mint", f"{check}(", "("


ANY_CONTRACT = supply, "_governed_series", " or series.contract != contract", ""
ANY_SIGNERS = dropped_guard(supply, "_governed_series", 'E_ROLE, f"the ministry')
COUNTS_PRIVATE = minting, "cap_parts_of_issue", " or ctx.is_private(series)", ""

MUTANTS: list[tuple[str, Edit, str]] = [
    ("another contract", ANY_CONTRACT, "consent"),
    ("the ministry alone", ANY_SIGNERS, "authority"),
    ("the central bank alone", ANY_SIGNERS, "authority"),
    ("a burn without the state", ANY_SIGNERS, "authority"),
    ("beyond the cap", dropped_guard(programme, "check_cap", "E_CAP"), "programme-cap"),
    ("the state's mint", mint("programme.count_against_cap("), "programme-cap"),
    ("the state's mint", mint("amount, parts)", "2 * amount, parts)"), "consent"),
    ("the state's mint", mint("ctx.note("), "consent"),
    ("a private mint", COUNTS_PRIVATE, "programme-cap"),
    ("an odd amount", mint("conditions.check_denomination("), "securities"),
    ("before the issue date", mint("_check_term_runs("), "securities"),
    ("after maturity", mint("_check_term_runs("), "securities"),
    ("a halt", unchecked("check_not_halted"), "restraints"),
    ("a suspended custodian", unchecked("conditions.check_inflow"), "restraints"),
    ("a country", unchecked("conditions.check_holder"), "eligibility"),
    ("a limit on holders", unchecked("check_holder_limits"), "eligibility"),
    ("the supply limit", unchecked("conditions.check_supply"), "securities"),
    ("the state's burn", burn("programme.release("), "programme-cap"),
    ("a burn in a halt", burn("check_not_halted("), "restraints"),
    ("a burn in a frozen account", burn("conditions.check_not_frozen("), "restraints"),
    ("a burn at a suspended custodian", burn("conditions.check_licensed("), "authority"),
]


@pytest.mark.parametrize(("case", "edit", "check"), MUTANTS)
def test_audit_catches_a_wrong_mint_or_burn(
    case: str, edit: Edit, check: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Ledger, "audit", lambda _: [])  # Its own audit would end the test early.
    play, _ = CASES[case]
    with table(0, [(case, check, (edit,))])[0].apply():
        assert check in play().split()
