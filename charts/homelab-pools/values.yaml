# Namespace for the objects. It must be `pools.namespace` of the homelab-autoscaler chart, or one of its
# `allNamespaces.namespaces`.
namespace: homelab-pools

# Keep an object when you remove it from the values or uninstall the release.
# If this is false, Helm deletes the object. A deleted machine stays as it is. Deleting only its schedule powers it off.
keep: true

# Pools by name. Each entry is the spec of a `Group`, plus `machines`, which has the spec of each slot by name.
# `adoptRunningMachines` defaults to true, and `manualPowerOn` to `{keepFor: 2h}`. With `manualPowerOn: {}`, a
# machine with an activity check stays on for the idle timeout instead.
# A machine's `kubernetesNodeName` defaults to its name, unless it has a `probe`.
groups: {}
#  rack:
#    wakeOnDemand: {idleTimeout: 10m}
#    maintenance: {afterOff: 14d, duration: 1h}
#    ups:
#      nut: {address: "ups.lan:3493", name: rack}
#    template:
#      capacity: {cpu: "8", memory: 32Gi}
#    machines:
#      rack-1:
#        power:
#          redfish: {address: "https://bmc-rack-1.example", secretName: bmc-rack-1}

# ScheduledMachines by name. Each entry is the spec of a ScheduledMachine.
schedules: {}
#  office-hours:
#    slotRef: {name: rack-1}
#    schedule: {timezone: Europe/Berlin, daysOfWeek: [mon-fri], hoursOfDay: [9-17]}

# TimeBasedSpotSchedules and PrometheusSpotSchedules by name, for `schedules` to refer to. Each entry is the spec.
timeBasedSchedules: {}
#  nights: {timezone: Europe/Berlin, windows: [{from: "22:00", to: "06:00"}]}
prometheusSchedules: {}
#  cheap-power: {query: electricity_price_eur_per_kwh, activeWhen: Below, threshold: "0.15"}
