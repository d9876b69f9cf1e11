"""Incident packs: incidents in directories outside the installation.

A pack is code, so it is loaded only if the user names its path or configures its directory (see `registry`).
"""
