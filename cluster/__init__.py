"""The cluster: protocol cores, the processes that run them, and the supervisor that breaks them."""

# First of all: what is imported below this package may be compiled.
from cluster.runtime import native

# isort: split
from cluster import compat

__version__ = "0.1.0"
# So that another project's package of this name is known from ours (`faultline_start`).
PROJECT = "faultline"

compat.install(__name__)
