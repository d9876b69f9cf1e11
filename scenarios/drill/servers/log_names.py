"""The names of the two logs in which faultline can report the customers' requests."""

from typing import Final

APPLICATION: Final = "app"  # faultline's own application, and its log
REQUEST_LOG: Final = "requests"  # of a team's own application, which may have a program named `app`
