"""Simulates any x86-64 Linux program by trapping its system calls.

The *native runtime*, written in C under `runtime/`, loads the program into its own process and speaks the tick/idle
protocol for it. `runtime/calls.c` classifies every system call. These modules build the runtime, and hold its policy.
"""
