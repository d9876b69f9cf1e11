"""`sim --explore`: what each seed chooses, its overlapping faults, and the counts of what it reached."""
