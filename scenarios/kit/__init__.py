"""Building blocks for writing incidents: the process runtime, RPC, ledgers, locks, message buses and stock services.

Start with `process.Process`, which the `main(process)` of every incident process receives.
"""
