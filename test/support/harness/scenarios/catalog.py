"""All scenarios of the fault campaign, by feature and by name."""

from capi.scenarios import CAPI_SCENARIOS

from harness.scenarios.apps import APP_SCENARIOS
from harness.scenarios.gitops import GITOPS_SCENARIOS
from harness.scenarios.idle import IDLE_SCENARIOS
from harness.scenarios.in_use import IN_USE_SCENARIOS
from harness.scenarios.lifecycle import LIFECYCLE_SCENARIOS
from harness.scenarios.maintenance import MAINTENANCE_SCENARIOS
from harness.scenarios.manual_power_on import MANUAL_POWER_ON_SCENARIOS
from harness.scenarios.power_drivers import DRIVER_SCENARIOS, SLEEP_SCENARIOS
from harness.scenarios.reclaims import RECLAIM_SCENARIOS
from harness.scenarios.requests import REQUEST_SCENARIOS
from harness.scenarios.rollouts import ROLLOUT_SCENARIOS
from harness.scenarios.schedules import SCHEDULE_SCENARIOS
from harness.scenarios.standalone import STANDALONE_SCENARIOS
from harness.scenarios.staying_on import STAYING_ON_SCENARIOS
from harness.scenarios.take_back import TAKE_BACK_SCENARIOS
from harness.scenarios.timetable import TIMETABLE_SCENARIOS
from harness.scenarios.ups import UPS_SCENARIOS
from harness.scenarios.wake_on_demand import WAKE_SCENARIOS

FEATURES = {
    "lifecycle": LIFECYCLE_SCENARIOS,
    "requests": REQUEST_SCENARIOS,
    "gitops": GITOPS_SCENARIOS,
    "drivers": DRIVER_SCENARIOS,
    "sleep": SLEEP_SCENARIOS,
    "schedules": SCHEDULE_SCENARIOS,
    "idle": IDLE_SCENARIOS,
    "take back": TAKE_BACK_SCENARIOS,
    "in use": IN_USE_SCENARIOS,
    "reclaims": RECLAIM_SCENARIOS,
    "manual power-on": MANUAL_POWER_ON_SCENARIOS,
    "staying on": STAYING_ON_SCENARIOS,
    "ups": UPS_SCENARIOS,
    "maintenance": MAINTENANCE_SCENARIOS,
    "wake on demand": WAKE_SCENARIOS,
    "rollouts": ROLLOUT_SCENARIOS,
    "standalone": STANDALONE_SCENARIOS,
    "timetable": TIMETABLE_SCENARIOS,
    "following apps": APP_SCENARIOS,
    "cluster api": CAPI_SCENARIOS,
}
SCENARIOS = {scenario.name: scenario for scenarios in FEATURES.values() for scenario in scenarios}
