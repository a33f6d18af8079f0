"""Reports on recorded runs: an offline HTML page, slides, a Perfetto trace, and comparisons.

The HTML page is built in three steps:

- ``observed`` replays the run with message tracing, verifies it against the recording, and feeds
  the collectors ``messages``, ``timeline`` and ``workload``.
- ``spacetime``, ``charts`` and ``load_charts`` draw Bokeh figures. ``narrative``, ``cause``,
  ``money`` and ``tables`` take text and numbers from ``summary.json``; ``ledger`` reads the chain.
- ``page`` combines them into one self-contained file.

Collectors only consume trace records. Bokeh and Matplotlib come with the extra ``report``,
so modules that need them are imported lazily.
"""
