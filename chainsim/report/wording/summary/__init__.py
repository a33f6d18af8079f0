"""The texts, rows and tables of a run's summary, which the terminal and the HTML report share.

``overview.py`` assembles the short summary, with which every longer form begins. The modules named
``*_tables.py`` declare what the longer forms add. The terminal and the templates of the pages
only lay these out.
"""
