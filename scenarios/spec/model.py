"""Re-exports names that have moved."""

from scenarios.spec.incident import BUILTIN_CLUSTER_KINDS as BUILTIN_CLUSTER_KINDS  # MOVED
from scenarios.spec.incident import Conflict as Conflict  # MOVED
from scenarios.spec.incident import IncidentSpec as IncidentSpec  # MOVED
from scenarios.spec.incident import OriginalReport as OriginalReport  # MOVED
from scenarios.spec.incident import ScenarioInfo as ScenarioInfo  # MOVED
from scenarios.spec.incident import SettingSpec as SettingSpec  # MOVED
from scenarios.spec.incident import VerdictRule as VerdictRule  # MOVED
from scenarios.spec.parser import parse_spec as parse_spec  # MOVED
from scenarios.spec.settings import condition_holds as condition_holds  # MOVED
from scenarios.spec.settings import parse_setting as parse_setting  # MOVED
from scenarios.spec.settings import resolve_settings as resolve_settings  # MOVED
from scenarios.spec.settings import spec_for_settings as spec_for_settings  # MOVED
