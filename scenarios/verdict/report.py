"""Re-exports names that have moved."""

from scenarios.verdict.expectations import CaseResult as CaseResult  # MOVED
from scenarios.verdict.expectations import PairResult as PairResult  # MOVED
from scenarios.verdict.expectations import check_case as check_case  # MOVED
from scenarios.verdict.expectations import compare_pair as compare_pair  # MOVED
from scenarios.verdict.incident_description import format_report_row as format_report_row  # MOVED
from scenarios.verdict.incident_description import format_spec as format_spec  # MOVED
from scenarios.verdict.incident_description import report_row_sections as report_row_sections  # MOVED
from scenarios.verdict.incident_description import report_row_to_json as report_row_to_json  # MOVED
from scenarios.verdict.incident_description import spec_sections as spec_sections  # MOVED
from scenarios.verdict.incident_description import spec_to_json as spec_to_json  # MOVED
from scenarios.verdict.incident_list import format_incident_list as format_incident_list  # MOVED
from scenarios.verdict.incident_list import incident_list_to_json as incident_list_to_json  # MOVED
from scenarios.verdict.run_summary import format_cases as format_cases  # MOVED
from scenarios.verdict.run_summary import format_pair as format_pair  # MOVED
from scenarios.verdict.run_summary import format_run as format_run  # MOVED
