# Keeps rack-2 on from 9:00 to 18:00 on weekdays and off at all other times, regardless of pending pods.
#
# spec.enabled is not set, so that a GitOps tool does not revert it when you disable the schedule manually.
apiVersion: 5spot.finos.org/v1beta1
kind: ScheduledMachine
metadata:
  name: office-hours
spec:
  slotRef:
    name: rack-2
  # With OnDemand, the schedule only limits when pending pods can wake the machine.
  # OnDemandOutsideWindows is like Always, but pods can also wake it outside the windows.
  mode: Always
  schedule:
    timezone: Europe/Berlin
    daysOfWeek: [mon-fri]
    hoursOfDay: [9-17]
    exceptions:
      - from: "2026-12-24"
        to: "2026-12-26"
        reason: Christmas
  # Pods can keep running for 10 minutes after 18:00. The drain then takes at most 5 minutes.
  gracefulShutdownTimeout: 10m
  nodeDrainTimeout: 5m
