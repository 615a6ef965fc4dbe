# Cluster Autoscaler's default tag is v1.<minor>.0, except where that release cannot run with the chart's flags.
# 1.32.0 does not know --leader-elect-resource-name, and ends at its start.
"32": v1.32.1
# 1.34.0 runs the scheduler's plugin for dynamic resources without setting it up, and panics.
"34": v1.34.1
