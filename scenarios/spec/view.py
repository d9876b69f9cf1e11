"""Re-exports names that have moved."""

from scenarios.spec.sources import COMPARISON as COMPARISON  # MOVED
from scenarios.spec.sources import KIND_FIELD_BY_FOLDER as KIND_FIELD_BY_FOLDER  # MOVED
from scenarios.spec.sources import Source as Source  # MOVED
from scenarios.spec.sources import evaluate_test as evaluate_test  # MOVED
from scenarios.spec.sources import field as field  # MOVED
from scenarios.spec.sources import format_value as format_value  # MOVED
from scenarios.spec.sources import kind_of as kind_of  # MOVED
from scenarios.spec.sources import parse_source as parse_source  # MOVED
from scenarios.spec.sources import source_errors as source_errors  # MOVED
from scenarios.spec.view_matching import column_part_for as column_part_for  # MOVED
from scenarios.spec.view_matching import concerns_file as concerns_file  # MOVED
from scenarios.spec.view_matching import meets_conditions as meets_conditions  # MOVED
from scenarios.spec.view_matching import parse_show as parse_show  # MOVED
from scenarios.spec.view_matching import retracts_value as retracts_value  # MOVED
from scenarios.spec.view_matching import stage_text as stage_text  # MOVED
from scenarios.spec.view_matching import stage_value as stage_value  # MOVED
from scenarios.spec.view_tables import Column as Column  # MOVED
from scenarios.spec.view_tables import ColumnStage as ColumnStage  # MOVED
from scenarios.spec.view_tables import Curve as Curve  # MOVED
from scenarios.spec.view_tables import Strip as Strip  # MOVED
from scenarios.spec.view_tables import View as View  # MOVED
from scenarios.spec.view_tables import Window as Window  # MOVED
from scenarios.spec.view_tables import rule_display_name as rule_display_name  # MOVED
from scenarios.spec.view_validation import view_errors as view_errors  # MOVED
