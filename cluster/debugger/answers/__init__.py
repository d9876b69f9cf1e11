"""Builds and words the answers to `why`, in the parts that are the same for every protocol. Start with `why`."""
