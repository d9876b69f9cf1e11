"""The usage and the help of each operation that every drill's shell has. A causes file may not redefine them."""

from typing import Final

USAGES: Final = {
    "status": ("status [NAME...]", "show the state, role and ports of the servers"),
    "logs": ("logs NAME [-f] [-n N]", "show the end of a log; `logs` lists them"),
    "start": ("start NAME...", "start servers; NAME can also be a group, or all"),
    "stop": ("stop NAME...", "shut servers down"),
    "restart": ("restart NAME...", "stop and start servers"),
    "crash": ("crash NAME...", "kill servers with SIGKILL"),
    "wipe": ("wipe NAME...", "empty the data directories of stopped servers"),
    "primary": ("primary", "print the name of the primary or leader"),
    "port": ("port NAME [PORT]", "print a server's port number"),
}
