"""The growth benchmark: does the cost of a run follow its size?"""
