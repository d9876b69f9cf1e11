"""The shims, which run inside the user's node processes and replace time, randomness and scheduling.

A *shim* speaks the tick/idle protocol (see `runtimes.process`) for an unmodified program. Shims use only
their language's standard library, and faultline never imports them. The Python shim runs in the user's interpreter,
which may be as old as 3.9.
"""
