"""Measures how quickly exploring finds the mutants: ``python -m tools.campaigns``."""

from tools.campaigns.command import command
from tools.program import run_program

if __name__ == "__main__":
    run_program(command)
