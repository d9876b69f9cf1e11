"""Parses the `--backend` options, which replace the servers that a run would otherwise start.

An override has one of two forms:
- `--backend kv=URL,...` names *external servers*, which are already running.
- `--backend kv=etcd` names a *substitute program*, which the run starts in place of faultline's own server.
"""

import importlib.util
from collections.abc import Mapping

from cluster.commands.words import did_you_mean
from cluster.core.errors import EnvironmentFailed, UsageError
from scenarios.backends.address import parse_urls
from scenarios.backends.group import INSTALLED_PROGRAMS, load_backend_kind
from scenarios.spec.backends import Backend
lazy from cluster.runtime.extras import install_command

# Backend name -> the values of its `--backend` option: URLs, or one program name.
BackendOverrides = Mapping[str, tuple[str, ...]]


def parse_backend_overrides(
    backends: Mapping[str, Backend], overrides: BackendOverrides, slug: str
) -> dict[str, tuple[str, ...]]:
    """Validate the overrides, and return them with normalized URLs, one per server. Program names are unchanged.

    `backends` are the servers that the incident declares, and `slug` names the incident in error messages.

    Raise `UsageError` for a malformed URL or an unknown backend. URLs may contain passwords, so errors never quote
    them. A backend that the run's settings do not need is accepted and not used.
    """
    normalized: dict[str, tuple[str, ...]] = {}
    for name, override in overrides.items():
        if name not in backends:
            known = ", ".join(backends) or "none"
            raise UsageError(f"{slug} has no backend {name!r}{did_you_mean(name, backends)}; backends: {known}")
        backend = backends[name]
        if program := substitute_program(backend, override):
            normalized[name] = (program,)
            continue
        url_format = load_backend_kind(backend.kind).URL_FORMAT
        if url_format is None:
            raise UsageError(f"--backend {name}: a backend of kind {backend.kind!r} is built in and cannot be replaced")
        try:
            normalized[name] = tuple(address.url for text in override for address in parse_urls(url_format, text))
        except UsageError as error:
            programs = "".join(
                f", or {program}"
                for program in INSTALLED_PROGRAMS.get(backend.kind, ())
                if not any("://" in text for text in override)
            )
            raise UsageError(f"--backend {name}: {error}{programs}") from None
        # A client discovers the other etcd members from any one. For independent servers, it needs every URL.
        if backend.kind != "etcd" and len(normalized[name]) != backend.count:
            expected = "one URL" if backend.count == 1 else f"{backend.count} comma-separated URLs"
            raise UsageError(f"--backend {name}: expected {expected}, not {len(normalized[name])}")
    return normalized


def substitute_program(backend: Backend, override: tuple[str, ...]) -> str:
    """Return the substitute program that an override names, or "" if it lists URLs."""
    text = override[0].strip().lower() if len(override) == 1 else ""
    return text if text in INSTALLED_PROGRAMS.get(backend.kind, ()) else ""


def check_packages(backends: Mapping[str, Backend], overrides: BackendOverrides) -> None:
    """Raise `EnvironmentFailed` for the first Python package that a backend needs and that is not installed."""
    for name, backend in backends.items():
        # The built-in Raft cluster needs no package. Other servers need a client library.
        kind = load_backend_kind(backend.kind, substitute_program(backend, overrides.get(name, ())))
        for package in kind.REQUIRED_PACKAGES if backend.kind != "etcd" or name in overrides else ():
            if importlib.util.find_spec(package) is None:
                others = (
                    program
                    for program in INSTALLED_PROGRAMS.get(backend.kind, ())
                    if package not in load_backend_kind(backend.kind, program).REQUIRED_PACKAGES
                )
                instead = "".join(f"; or install {program} and pass --backend {name}={program}" for program in others)
                remedy = install_command("incidents")
                raise EnvironmentFailed(f"this incident needs {package} from the 'incidents' extra: {remedy}{instead}")
