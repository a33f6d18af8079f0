"""The packages that must not parse English, and the functions that are exempt."""

from tests.sources import ROOT

SOURCE = ROOT / "chainsim"
PACKAGES = (
    *("results", "report", "checks", "dashboard"),
    *("studies/planning", "studies/stress", "chain/proofs"),
)
OUTPUTS = ("api", "benchmark", "cli", "studies/attack")
"""Further packages under the rule, which have no part in a run's summary."""
FORMATTERS = ("support/text", "report/wording")
"""The packages whose functions return prose, if they return a string."""
LAYOUT = {
    "api/junit.py:to_xml": "puts a message on one line",
    "api/table.py:_format_cell": "puts a cell on one line",
    "cli/write_and_run/column_widths.py:two_lines": "breaks a heading at a space",
    "dashboard/actions/browsing.py:page_of": "puts each sentence of a hint on its own line",
    "dashboard/panels/rows.py:_in_ascii": "replaces the letters that a terminal lacks",
    "report/drawing/figure_files.py:escape_for_matplotlib": "escapes a text for Matplotlib",
    "report/terminal/scenario.py:__rich_console__": "wraps a paragraph",
}
"""The functions that fit a finished text to its medium, and decide nothing."""
PARSERS = {
    "api/junit.py:_case_of_row": "a verdict's code in the JSON of --vary",
    "api/ledger_tables.py:_parse_local_date": "a time in ISO 8601",
    "api/values.py:_setting_items": "the path of a setting",
    "cli/guesses.py:_command_line": "a command line",
    "cli/guesses.py:_name": "a command line",
    "cli/guesses.py:_rows_for": "a list of commands or options",
    "cli/real_nodes/deploy.py:command": "the hosts that the user typed",
    "cli/find_failures/exhaust.py:parse_memory_bytes": "a size that the user typed",
    "cli/write_and_run/rate_options.py:_rates": "the rates that the user typed",
    "benchmark/catalogue.py:_overheads": "a command line",
    "cli/write_and_run/stress.py:_parse_targets": "the targets that the user typed",
    "checks/pbft_specification/waivers.py:rule_name": "the rule that heads a violation",
    "checks/pbft_specification/waivers.py:rule_numbers": "the numbers in the name of that rule",
    "checks/liveness/facts/claims.py:last_claims": "the key of a protocol's claim",
    "checks/liveness/facts/messages.py:carrying": "the tokens in a protocol's message",
    "checks/liveness/facts/timers.py:_timer_group_name": "the name of a protocol's timer",
    "checks/money/authority.py:_is_cosigned": "the column co_signers of the ledger's roles.csv",
    "checks/safety/claims.py:_report": "the key of a protocol's claim",
    "dashboard/playback/breakpoints.py:parse": "a breakpoint that the user typed",
    "dashboard/actions/command_syntax.py:split_commands": "a command that the user typed",
    "dashboard/actions/command_syntax.py:split_words": "a command that the user typed",
    "dashboard/model/prompt.py:_reach": "a command that the user typed",
    "dashboard/model/prompt.py:_complete": "a command that the user typed",
    "dashboard/panels/events.py:_matching": "a filter that the user typed",
    "dashboard/sentences/wording.py:with_names": "the node ids in a cause or other traced text",
    "studies/planning/cost_figures.py:cities_of": "a key of lines in the JSON of costs",
    "chain/proofs/file.py:_calls_itself_a_proof": "the field format in the JSON of a proof",
    "studies/stress/page/heat_map.py:_label_starts": "a time in the notation of scenarios",
    "results/values/money/ending.py:stored_failure": "a settlement's reason in a summary",
    "results/values/service/reasons.py:recorded_reason": "the cause of a period in a stored run",
    "report/wording/outcome/steps.py:_source_without_file": "a step's place, as the loader has it",
    "results/values/service/reasons.py:worded": "the states of nodes in a stored reason",
    "results/values/summary.py:_migrated": "a note of a check in a stored run",
    "results/values/summary.py:_migrated_expectation": "the name of an expectation in a stored run",
}
"""The only functions that may read text, each with the fixed text that it parses."""
