"""Look up the outcomes of metamorphic cases by the settings that they override."""

from scenarios.catalog import load_incident


def outcomes_by_overrides(real_runs, slug):
    """Return each case's outcome, keyed by its overrides as space-separated NAME=VALUE pairs in name order."""
    results = real_runs.cases(slug)
    return {
        " ".join(f"{name}={value}" for name, value in sorted(case.overrides.items())): results[case.name]["outcome"]
        for case in load_incident(slug).workload_module.METAMORPHIC
    }
