"""The parts of the schema that ``scenarios.schema`` builds on: tables, figures and meanings."""
