"""Users' own consensus protocols: hosts them, runs them alone, and shows what they did."""
