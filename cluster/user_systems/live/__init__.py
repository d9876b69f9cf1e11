"""Runs a user's system in real time (`faultline own`): the parts of the supervisor that differ for it.

Other labs never import this package.
"""
