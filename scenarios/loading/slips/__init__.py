"""Finds *slips*: values of a valid scenario that its author probably did not mean.

An example is a bond's ``price = 985``, where 98.5 was meant. Each message names the likely
correction, and the way to confirm the value. ``judging`` lists the rules, and decides whether a
slip is an error or a warning.
"""
