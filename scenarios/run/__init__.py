"""Runs an incident: starts its servers, proxies and processes, injects its faults and shuts everything down."""
