"""The Python shim: virtual time, seeded randomness and a seeded thread scheduler for an unmodified node."""


def patch(owner: object, **replacements: object) -> None:
    """Replace attributes of a module or class of the standard library."""
    for name, value in replacements.items():
        setattr(owner, name, value)
