"""Generates random scenarios for property tests. For each, it is known whether a correct protocol
must stay safe and live. Start reading at ``generator``."""
