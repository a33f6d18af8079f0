"""Released import paths of modules that have moved within ``scenarios``."""

from typing import Final

from consensus.module_aliases import alias_modules

MOVED: Final = {
    "clocks_apart": "validation.clock_drift",
    "conversion": "syntax.conversion",
    "descriptions": "syntax.descriptions",
    "hostile_budget": "validation.fault_budget",
    "json_schema": "syntax.json_schema",
    "line_numbers": "syntax.line_numbers",
    "overrides": "syntax.overrides",
    "toml_writer": "syntax.toml_writer",
    "validation_expect": "validation.expect",
    "validation_faults": "validation.faults",
    "validation_genesis": "validation.genesis",
    "validation_observers": "validation.observers",
    "validation_protocol": "validation.protocol",
    "wording": "syntax.wording",
}

alias_modules("scenarios", MOVED)
