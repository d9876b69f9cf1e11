"""Runs one program in virtual time. A *runtime* is the means: a shim for its language, or trapped system calls."""
