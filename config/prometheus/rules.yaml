apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: homelab-autoscaler
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  groups:
    - name: homelab-autoscaler
      rules:
        - alert: HomelabAutoscalerNobodyLeads
          expr: absent(leader_election_master_status{name="homelab-autoscaler"} == 1)
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: No manager leads
            description: Machines stay as they are, and Cluster Autoscaler gets no answer. Look at the manager's pods.
        - alert: HomelabAutoscalerPassesFail
          expr: sum by (controller) (rate(controller_runtime_reconcile_errors_total{namespace="homelab-autoscaler-system"}[10m])) > 0.05
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Passes of controller {{ $labels.controller }} keep failing
            description: The manager's log says why. Machines whose passes fail are not switched.
        - alert: HomelabAutoscalerBug
          expr: increase(controller_runtime_reconcile_panics_total{namespace="homelab-autoscaler-system"}[1h]) > 0
          labels: {severity: warning}
          annotations:
            summary: A pass ended in an unexpected exception
            description: The manager's log has the traceback; the pass is repeated.
        - alert: HomelabAutoscalerBlind
          expr: max by (pod) (informer_silence_seconds{namespace="homelab-autoscaler-system"}) > 300
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: Manager {{ $labels.pod }} hears nothing from the API server
            description: It decides from what it last saw, and reads again before it switches a machine.
        - alert: HomelabAutoscalerCertificateEnds
          expr: min by (certificate) (homelab_autoscaler_provider_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: The provider's {{ $labels.certificate }} certificate ends within two weeks
            description: Cluster Autoscaler reads its client certificate at its start only; give it the renewed one.
        - alert: HomelabAutoscalerAdmissionFails
          expr: rate(controller_runtime_webhook_requests_total{namespace="homelab-autoscaler-system",code!="200"}[10m]) > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: Admission calls fail
            description: Writes pass unchecked (failurePolicy Ignore); the controllers hold the same rules.
        - alert: HomelabAutoscalerPowerMismatch
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowerMismatch"}) == 1
          labels: {severity: warning}
          annotations:
            summary: The power device of {{ $labels.slot }} contradicts the cluster
            description: It was asked twice. Look at the machine, and whether its slot names the right device.
