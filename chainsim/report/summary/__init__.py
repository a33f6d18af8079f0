"""What a run's summary says, as texts, rows and tables that belong to no medium.

``overview.py`` assembles the short summary, with which every longer form begins. The modules named
``*_tables.py`` declare what the longer forms add. ``terminal/`` and the templates in ``assets/``
only lay these out.
"""
