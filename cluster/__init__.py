"""The cluster: protocol cores, the processes that run them, and the supervisor that breaks them."""

# Must come first: it installs the finder for the compiled modules of this package.
from cluster.runtime import native  # noqa: F401

# isort: split
from cluster import compat

__version__ = "0.1.0"
# Lets `faultline_start` distinguish this package from another project's package of the same name.
PROJECT = "faultline"

compat.install(__name__)
