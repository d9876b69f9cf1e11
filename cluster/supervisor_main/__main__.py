"""Entry point of the supervisor process. The UI process starts it; users never run it directly."""

import gc
import sys

gc.disable()  # imported objects are never garbage, and scanning them takes a fifth of the startup time

from cluster.supervisor_main.process import main  # noqa: E402

gc.freeze()
gc.enable()
sys.exit(main())
