"""Searches for failures by running a base scenario under many seeds, each with random faults.

Each subpackage imports only those listed before it:

- ``generate``: pure functions from (base scenario, fault model, seed) to a scenario
- ``sweep``: runs ranges of seeds on an executor, journals results and groups failures
- ``shrink``: minimises a failing scenario, and finds when its failure became likely

A seed gives the same run regardless of the number of workers.
"""
