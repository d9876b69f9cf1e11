"""The incidents mode: the incident catalog, and the broken and fixed runs of one incident.

A *manual run* freezes before each of the incident's faults, and the user chooses what to inject.
"""
