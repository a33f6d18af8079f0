"""The growth benchmark, ``chainsim bench --growth``: does the cost of a run follow its size?"""
