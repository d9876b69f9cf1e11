"""Starts pdb in a Python server that gdb has stopped in a system call, and relays pdb's prompts.

Nothing is loaded before that stop, so the rerun is exact. The generators yield whenever gdb must continue: the server
may need further turns to reach its next breakpoint.

The system call must be a read or a write. Others, such as those of malloc or of the GIL, cannot safely call Python.
"""

from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Final

from cluster.user_systems.sim.debugger.native import PlaceNotReached
from cluster.user_systems.sim.runtimes.base import SHIMS_DIR
from cluster.user_systems.sim.runtimes.native.gdb import Gdb

_PROMPT_FD: Final = -7  # no program writes to it
_COMMAND_BYTES_MAX: Final = 65_536
_RED_ZONE_BYTES: Final = 128  # a function may keep data this far below the stack pointer
_REGISTERS: Final = ("$rax", "$rdi", "$rsi", "$rdx", "$r8", "$r9", "$r10", "$rsp")  # those that a call may change


def run_pdb(gdb: Gdb, converse: Callable[[str], str], *, is_at_log_line: bool) -> Iterator[None]:
    """Start pdb once the selected frame's system call returns. `converse` maps pdb's output to the next command."""
    yield from _run_to(gdb, *gdb.read_numbers("$pc", "$rsp"))
    source = Path(SHIMS_DIR, "server_pdb.py").read_text(encoding="utf-8")
    source += f"start({_PROMPT_FD}, {_COMMAND_BYTES_MAX}, {is_at_log_line})"
    yield from _execute(gdb, f"exec({source!r}, {{}})\0".encode())
    gdb.run(f"break *emulate_write if $edi == {_PROMPT_FD}")
    while True:
        yield
        address, size = gdb.read_numbers("$rsi", "$rdx")
        command = converse(gdb.read_memory(address, size - _COMMAND_BYTES_MAX).decode())
        gdb.write_memory(address, command.encode(errors="replace")[: _COMMAND_BYTES_MAX - 1] + b"\n")


def _execute(gdb: Gdb, code: bytes) -> Iterator[None]:
    saved = dict(zip(_REGISTERS, gdb.read_numbers(*_REGISTERS), strict=True))
    stack = (saved["$rsp"] - _RED_ZONE_BYTES - len(code)) // 16 * 16
    gdb.write_memory(stack, code)
    yield from _call(gdb, "PyGILState_Ensure", 0, stack)
    (lock_state,) = gdb.read_numbers("$eax")
    yield from _call(gdb, "PyRun_SimpleString", stack, stack)
    yield from _call(gdb, "PyGILState_Release", lock_state, stack)
    _set_registers(gdb, saved)


def _call(gdb: Gdb, function: str, argument: int, stack: int) -> Iterator[None]:
    # Before version 14, gdb's own `call` fails on a processor with AMX registers.
    (caller,) = gdb.read_numbers("$pc")
    gdb.write_memory(stack - 8, caller.to_bytes(8, "little"))
    _set_registers(gdb, {"$pc": f"&{function}", "$rdi": argument, "$rsp": stack - 8})
    yield from _run_to(gdb, caller, stack)


def _set_registers(gdb: Gdb, values: Mapping[str, int | str]) -> None:
    for register, value in values.items():
        gdb.run("frame 0")  # a change of the stack pointer can select another frame
        if gdb.run(f"set {register} = {value}"):  # an error, as when the interpreter does not export Python's C API
            raise PlaceNotReached


def _run_to(gdb: Gdb, address: int, stack: int) -> Iterator[None]:
    gdb.run(f"tbreak *{address} if $rsp == {stack}")  # another thread can pass the same address
    yield
