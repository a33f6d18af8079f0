"""Measures whether the cost of a run follows its size: ``python -m tools.growth``."""

from tools.growth.command import command
from tools.program import run_program

if __name__ == "__main__":
    run_program(command)
