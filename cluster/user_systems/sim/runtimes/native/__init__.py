"""Simulates any x86-64 Linux program by trapping its system calls.

The *native runtime*, written in C under `runtime/`, loads the program into its own process and speaks the tick/idle
protocol for it. `runtime/calls.c` classifies every system call. These modules build the runtime, and hold its policy.

Read `start.c`, `loader.c`, `traps.c`, `calls.c` and `scheduler.c` first; each other file emulates one subject. Timing
and the simulated host are in `settings.py`. To support a call, move it within the table in `calls.c`, and use it in
`tests/cluster/user_systems/sim/runtimes/native/programs/`, which also run on the real kernel.
"""
