"""Compares the acceptance measurements with their targets: ``python -m tools.goals``."""

from tools.goals.command import command
from tools.program import run_program

if __name__ == "__main__":
    run_program(command)
