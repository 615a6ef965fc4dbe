# Schedule providers. They have no effect until a ScheduledMachine refers to them in spec.schedule.
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: office-hours
spec:
  timezone: Europe/Berlin
  daysOfWeek: [mon-fri]
  hoursOfDay: [9-17]
  exceptions:
    - from: "12-24"
      to: "01-01"
      reason: winter break
---
# Needs a server named "default" in the Helm value prometheusSchedules.servers.
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: PrometheusSpotSchedule
metadata:
  name: cheap-power
spec:
  query: electricity_price_eur_per_kwh
  # Becomes active below 0.15, and stays active until the price reaches 0.17.
  activeWhen: Below
  threshold: "0.15"
  hysteresis: "0.02"
  minOnTime: 1h
