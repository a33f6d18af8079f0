"""Loads the contracts of a stored run, as far as the user trusts their code."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from chainsim.api.chains import stored_summary
from chainsim.chain.database import Unreadable, open_database
from chainsim.chain.origin import read_origin
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import Refused
from consensus.declaring.lookup import is_withheld, without_users_code

if TYPE_CHECKING:
    from chainsim.runs.users_code.recorded_code import ComparedCode


@without_users_code()
def load_trusted_contracts(folder: Path) -> list[ComparedCode]:
    """Lets this process execute a run's blocks with the contracts that the enclosing
    ``without_users_code`` allows by name. Returns them, compared with the code that
    made the run. Raises ``Refused`` if one can't be loaded."""
    try:
        with open_database(folder / run_folder.CHAIN, check=None) as database:
            origin = read_origin(database)
    except Unreadable, ValueError:  # Whatever reads the chain next reports this.
        return []
    deployed = origin.genesis.contracts if origin else None
    trusted = {each.code: None for each in deployed or () if not is_withheld(each.code)}
    if origin is None or not trusted:
        return []
    from chainsim.runs.users_code.recorded_code import ComparedCode, code_state
    from chainsim.users_protocols.external.protocol_code import running_digest
    from scenarios.plan.contracts import load_programs
    from scenarios.verbs.spec import VerbError

    try:
        load_programs(origin.genesis)
    except (VerbError, ValueError) as error:
        raise Refused(f"can't load the contracts of {folder}: {error}") from None
    summary = stored_summary(folder)
    recorded = (summary.code or {}) if summary else {}
    return [
        ComparedCode(code, "contract", code_state(recorded.get(code), running_digest(code)))
        for code in trusted
    ]
