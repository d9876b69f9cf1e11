"""The demo mode: a presentation of incidents, step by step.

The *agenda* is the list of incidents to present. Each incident has five *steps* (see `state`).
"""
