"""Lists the code of a user that a scenario names as ``module:Class``: a protocol, behaviours of
Byzantine nodes, contracts, their flows of calls, and checks."""

from collections.abc import Collection, Iterable

from consensus.declaring.lookup import PROTOCOLS, is_withheld, without_users_code
from nodes.byzantine import is_user_attack
from scenarios.faults.byzantine import ByzantineFault
from scenarios.schema import Scenario
from scenarios.support import shell
from scenarios.workload.calls import Calls

type UsersCode = dict[str, str]
"""Name of the code -> its kind: "protocol", "behaviour", "contract", "flow" or "check"."""


def users_code(scenario: Scenario, drawn: Iterable[str] = ()) -> UsersCode:
    """The user's code in a scenario, and among the behaviours that a random search may add to it
    (``drawn``). A protocol may also be the command of an external program."""
    code = {}
    if scenario.consensus.protocol not in PROTOCOLS:
        code[scenario.consensus.protocol] = "protocol"
    planned = [fault.behaviour for fault in scenario.faults if isinstance(fault, ByzantineFault)]
    for behaviour in (*planned, *drawn):
        if is_user_attack(behaviour):
            code[behaviour] = "behaviour"
    for table in (scenario.contracts or {}).values():
        code[str(table.get("code"))] = "contract"
    code |= {load.flow: "flow" for load in scenario.workload if isinstance(load, Calls)}
    return code | dict.fromkeys(scenario.expect.checks or (), "check")


def withheld_code(scenario: Scenario) -> str:
    """Ends a sentence about a file whose code may not be imported at present; empty if it may."""
    code = users_code(scenario)
    if not any(map(is_withheld, code)):
        return ""
    with without_users_code(()):  # The user can copy the option, so it lists all names.
        classes = ",".join(filter(is_withheld, code))
    return f"names Python code, which is imported only with --exec {shell.quote(classes)}"


def users_code_of_all(scenarios: Iterable[Scenario], drawn: Collection[str] = ()) -> UsersCode:
    """The ``users_code`` of several scenarios together."""
    code: UsersCode = {}
    for scenario in scenarios:
        code |= users_code(scenario, drawn)
    return code
