"""Loads the contracts of a stored run, as far as the user trusts their code."""

from pathlib import Path

from chainsim.chain.database import Unreadable, open_database
from chainsim.chain.origin import read_origin
from chainsim.results.storage import run_folder
from chainsim.support.exit_codes import Refused
from consensus.declaring.lookup import is_withheld, without_users_code


@without_users_code()
def load_trusted_contracts(folder: Path) -> list[str]:
    """Lets this process execute a run's blocks with the contracts that the enclosing
    ``without_users_code`` allows by name. Returns their classes. Raises ``Refused`` if one can't
    be loaded."""
    try:
        with open_database(folder / run_folder.CHAIN, check=None) as database:
            origin = read_origin(database)
    except Unreadable, ValueError:  # Whatever reads the chain next reports this.
        return []
    deployed = origin.genesis.contracts if origin else None
    trusted = [each.code for each in deployed or () if not is_withheld(each.code)]
    if origin is None or not trusted:
        return []
    from scenarios.plan.contracts import load_programs
    from scenarios.verbs.spec import VerbError

    try:
        load_programs(origin.genesis)
    except (VerbError, ValueError) as error:
        raise Refused(f"can't load the contracts of {folder}: {error}") from None
    return trusted
