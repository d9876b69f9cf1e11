"""Oracle: check that the crawlers fetched the site's new pages, and fetched no page twice.

In the bloom-skips-urls incident, crawlers ask a Bloom filter whether each URL was crawled before. The filter responds
with "fresh" (certainly not) or "seen" (possibly). When it is saturated, it often reports a new page as "seen". That is
a false positive, and the page is skipped.

A new page is one that was not crawled before the run. It is a high-value page if the site's sitemap lists it. In the
functions below, the keys of `is_high_value_by_url` are exactly the new pages.

The oracle reads the site's access log. These are violations:
- A high-value page is skipped.
- More than 1% of the new pages are skipped.
- A page that was already crawled is fetched again.

The run is conclusive only if the filter was preloaded with the old pages, every new page was checked against it, and
every skipped page was a false positive.
"""

from cluster.check.once import exactly_once
from scenarios.records import Line, OracleResult, Records, RunParams, Violation

CRAWLERS = ("c1", "c2")
PRELOADED_PAGES = 5_800  # pages that were crawled before the run
MAX_SKIPPED_FRACTION = 0.01  # tolerated share of skipped pages
FALSE_POSITIVE_ALARM_THRESHOLD = 0.02  # the false positive rate above which the filter must raise its alarm


def judge(records: Records, params: RunParams) -> OracleResult:
    """Check that the crawlers skipped few new pages and no high-value page, and fetched none twice."""
    new_pages = {page["url"]: bool(page["high_value"]) for page in records.generated_input()["workload"]}
    served = [line for line in records.ledger("site") if not line["hub"]]
    responses = [line for crawler in CRAWLERS for line in records.history(crawler) if line["type"] == "ok"]
    skipped = exactly_once(new_pages, (line["url"] for line in served)).missing
    positives = _first_responses(responses, "seen")
    negatives = _first_responses(responses, "fresh")
    fix_checks: dict[str, bool] = {}
    coverage = {
        "the known URLs were added to the filter before the first new page": _was_preloaded(
            records, responses, new_pages
        ),
        "every new page was checked against the filter": bool(new_pages)
        and new_pages.keys() <= positives.keys() | negatives.keys(),
        "every skipped page was a false positive": all(url in positives and url not in negatives for url in skipped),
        "previously crawled pages were checked again": bool(positives.keys() - new_pages.keys()),
    }
    if params.settings["fpr_monitor"] == "on":
        fix_checks["the monitor alerted when the false positive rate exceeded 2%, and not otherwise"] = (
            _alarmed_in_time(records)
        )
    # A page that was never checked, or reported as new but not yet fetched, fails coverage instead.
    false_positives = tuple(url for url in skipped if url in positives and url not in negatives)
    violations = (
        *_find_missed_high_value_pages(false_positives, new_pages, positives),
        *_find_skips_beyond_budget(false_positives, new_pages, positives),
        *_find_repeated_fetches(served, new_pages),
    )
    return OracleResult(
        violations, coverage, _compute_metrics(records, new_pages, skipped, responses), fixed=fix_checks
    )


def _first_responses(responses: list[Line], classification: str) -> dict[str, Line]:
    """Map each URL to the first filter response that gave it this classification: "seen" or "fresh"."""
    # In a crawler's history, "offer" is a Bloom filter lookup.
    return {url: line for line in reversed(responses) if line["f"] == "offer" for url in line["value"][classification]}


def _record_locations(url: str, seen_response_by_url: dict[str, Line]) -> tuple[str, ...]:
    return ("truth.json", seen_response_by_url[url].where) if url in seen_response_by_url else ("truth.json",)


def _find_missed_high_value_pages(
    skipped_urls: tuple[str, ...], is_high_value_by_url: dict[str, bool], seen_response_by_url: dict[str, Line]
) -> list[Violation]:
    return [
        Violation(
            "high_value_missed",
            _record_locations(url, seen_response_by_url),
            f"{url}: high-value page was never fetched",
            subjects=(url,),
        )
        for url in skipped_urls
        if is_high_value_by_url[url]
    ]


def _find_skips_beyond_budget(
    skipped_urls: tuple[str, ...], is_high_value_by_url: dict[str, bool], seen_response_by_url: dict[str, Line]
) -> list[Violation]:
    """Return a violation for each skipped page beyond the tolerated share."""
    budget = int(len(is_high_value_by_url) * MAX_SKIPPED_FRACTION)
    text = f"never fetched; skipped pages exceed the 1% error budget ({budget} pages)"
    return [
        Violation("skipped_beyond_budget", _record_locations(url, seen_response_by_url), f"{url}: {text}", subjects=())
        for url in skipped_urls[budget:]
    ]


def _find_repeated_fetches(access_log: list[Line], is_high_value_by_url: dict[str, bool]) -> list[Violation]:
    """Return a violation for each fetch of a page that had already been crawled."""
    violations = []
    fetched = set()
    for line in access_log:
        if line["url"] in fetched or line["url"] not in is_high_value_by_url:
            text = f"{line['url']}: fetched again by {line['caller']}"
            violations.append(Violation("fetched_again", (line.where,), text, subjects=()))
        fetched.add(line["url"])
    return violations


def _was_preloaded(records: Records, responses: list[Line], is_high_value_by_url: dict[str, bool]) -> bool:
    """Return whether the filter was loaded with the old pages before it first classified a new page as "fresh"."""
    # The field "offered" counts every inserted URL, even one whose bits were all set already.
    loaded = records.trace("filter", "filter.loaded")
    lookup_times_ns = [
        line["time"]
        for line in responses
        if line["f"] == "offer" and any(url in is_high_value_by_url for url in line["value"]["fresh"])
    ]
    return (
        bool(loaded and lookup_times_ns)
        and loaded[0]["offered"] >= PRELOADED_PAGES
        and loaded[0]["mono_ns"] < min(lookup_times_ns)
    )


def _alarmed_in_time(records: Records) -> bool:
    """Return whether the filter raised exactly one alarm, as soon as its false positive rate got too high.

    If the rate never got too high, return whether the filter raised no alarm.
    """
    # The filter periodically reports its estimated rate. The alarm must come no later than the first report above the
    # threshold.
    entries_over_threshold = [
        line["entries"]
        for line in records.trace("filter", "filter.level")
        if line["error"] > FALSE_POSITIVE_ALARM_THRESHOLD
    ]
    alarms = [line["entries"] for line in records.trace("filter", "filter.alarm")]
    return len(alarms) == 1 and alarms[0] <= entries_over_threshold[0] if entries_over_threshold else not alarms


def _compute_metrics(
    records: Records, is_high_value_by_url: dict[str, bool], skipped_urls: tuple[str, ...], responses: list[Line]
) -> dict[str, int | float]:
    metrics: dict[str, int | float] = {
        "offered": len(is_high_value_by_url),
        "skipped": len(skipped_urls),
        "skipped_percent": round(100 * len(skipped_urls) / max(1, len(is_high_value_by_url)), 2),
        "high_value_missed": sum(is_high_value_by_url[url] for url in skipped_urls),
        "exact_lookups": sum(
            len(line["value"]["urls"]) for crawler in CRAWLERS for line in _exact_lookups(records, crawler)
        ),
    }
    for line in records.trace("filter", "filter.loaded"):
        metrics["error_at_start_percent"] = round(100 * line["error"], 2)
    for line in records.trace("filter", "filter.level")[-1:]:
        metrics |= {
            "error_at_end_percent": round(100 * line["error"], 2),
            "fill_at_end_percent": round(100 * line["fill"], 1),
        }
        metrics |= {"bits": line["bits"]}
    for line in records.trace("filter", "filter.alarm"):
        metrics["alarm_at_entries"] = line["entries"]
    return metrics


def _exact_lookups(records: Records, crawler: str) -> list[Line]:
    """Return a crawler's requests to double-check a "seen" response against the complete list of crawled URLs."""
    # In a crawler's history, "confirm" is a lookup in the exact set of crawled URLs, which has no false positives.
    return [line for line in records.history(crawler) if line["type"] == "invoke" and line["f"] == "confirm"]
