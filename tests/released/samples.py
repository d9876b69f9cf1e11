"""Access to the files that released versions wrote. Tests work on copies."""

import os
import shutil
import sys
import tarfile
from pathlib import Path

FIRST = Path(__file__).with_name("dcd1897")
SECOND = Path(__file__).with_name("39103c26")
THIRD = Path(__file__).with_name("8989f0a1")
FOURTH = Path(__file__).with_name("71c7d84b")
FIFTH = Path(__file__).with_name("80468238")
SIXTH = Path(__file__).with_name("34598416")
SEVENTH = Path(__file__).with_name("0b0cc732")
EIGHTH = Path(__file__).with_name("529c98ffb")
NINTH = Path(__file__).with_name("03a7d3d73")
TENTH = Path(__file__).with_name("da076ed63")
ELEVENTH = Path(__file__).with_name("7ca404ecf")
RELEASES = (FIRST, SECOND, THIRD, FOURTH, FIFTH, SIXTH, SEVENTH, EIGHTH, NINTH, TENTH, ELEVENTH)


def build_direct_path():
    """Return a `PATH` on which `python3` is an interpreter.

    The samples start `python3` many times. A version manager's shim is a shell script, which makes a simulated run take
    about four times as long.
    """
    interpreter = Path(sys.executable).resolve()
    return os.pathsep.join([str(interpreter.parent), *os.get_exec_path()])


def copied(sample, folder):
    """Copy a sample into a folder and return the path of the copy, as text."""
    return str(shutil.copy(sample, folder))


def unpacked(name, folder, release=FIRST):
    """Unpack an archive of a release into a folder and return the folder."""
    with tarfile.open(release / name) as archive:
        archive.extractall(folder, filter="data")
    return folder
