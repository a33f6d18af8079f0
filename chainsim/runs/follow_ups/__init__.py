"""Further simulations that measure what a run can't tell by itself.

A *follow-up* is a function from a played run, with its scenario and tables, to a typed value:

- ``baseline`` runs the scenario without faults, to show what the faults cost, and what the calls
  of contracts that they stopped were to move.
- ``service.probe`` keeps a request waiting under the same faults, to measure the uptime.
- ``loads.longer_load`` tells whether the network keeps up with a load that was too short to tell.
- ``loads.bottleneck`` finds what limits a load with which the network doesn't keep up.
- ``failover`` times the replacement of leaders, for the expected downtime per year.

``needs`` says which of them an output or a limit reads, and ``runner`` runs those. None of them
changes the run or its digest.
"""
