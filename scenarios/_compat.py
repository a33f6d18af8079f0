"""Released import paths of modules that have moved within ``scenarios``."""

from typing import Final

from consensus.module_aliases import alias_modules

MOVED: Final = {
    "calendars": "data_files",
    "clocks_apart": "validation.fault_budget",
    "conversion": "syntax.conversion",
    "descriptions": "syntax.descriptions",
    "faults.bit_rot": "faults.disk",
    "faults.clog": "faults.network",
    "faults.crash": "faults.process",
    "faults.flapping": "faults.network",
    "faults.full": "faults.disk",
    "faults.isolate": "faults.network",
    "faults.late_start": "faults.process",
    "faults.link": "faults.network",
    "faults.lost_fsync": "faults.disk",
    "faults.mangle": "faults.network",
    "faults.partition": "faults.network",
    "faults.pause": "faults.process",
    "faults.power_loss": "faults.disk",
    "faults.priorities": "faults.network",
    "faults.proactive_recovery": "faults.membership",
    "faults.restart": "faults.process",
    "faults.revoke_licence": "faults.membership",
    "faults.slow": "faults.process",
    "faults.slow_fsync": "faults.disk",
    "faults.torn_write": "faults.disk",
    "files.spelling": "files.formats",
    "hostile_budget": "validation.fault_budget",
    "hostile_parties": "plan.attackers",
    "licences": "plan.submissions",
    "line_numbers": "syntax.line_numbers",
    "machine_spec": "schema",
    "membership": "plan.membership",
    "overrides": "syntax.overrides",
    "seating": "syntax.shorthands",
    "toml_writer": "syntax.toml_writer",
    "validation_expect": "validation.expect",
    "validation_faults": "validation.faults",
    "validation_genesis": "validation.genesis",
    "validation_observers": "validation.observers",
    "validation_protocol": "validation.protocol",
    "wording": "syntax.type_names",
    "workload.context": "workload.base",
    "workload.plan": "plan.submissions",
}

alias_modules("scenarios", MOVED)
