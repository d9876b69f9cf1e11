"""The text form of a change to one of the service's settings."""

SettingChange = str  # `NAME=VALUE`, such as "fencing=on"


def setting_name(change: SettingChange) -> str:
    """Return the name of the changed setting: "fencing" for "fencing=on"."""
    return change.partition("=")[0]
