"""Searches the calls of a scenario's contracts for bugs, on a ledger without consensus.

The search begins at several *starts* along the scenario's own steps. From each, it draws
*sequences* of *moves*: calls, the authorities' orders, fixings and transfers, with time between
them. Each move is one block, which is judged as the check ``contracts`` would, and later undone.
"""
