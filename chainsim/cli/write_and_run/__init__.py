"""The commands that write and run scenarios, and the section "Test a scenario" of ``--help``."""
