{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  labels:
    app.kubernetes.io/component: metrics
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-metrics
  namespace: '{{ .Release.Namespace }}'
spec:
  clusterIP: None
  ports:
    - name: metrics
      port: 8080
      protocol: TCP
      targetPort: metrics
  selector:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with merge (dict) (.Values.prometheusRule.additionalLabels | default dict) (include "homelab-autoscaler.labels" . | fromYaml) }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
  namespace: '{{ .Release.Namespace }}'
spec:
  groups:
    - name: homelab-autoscaler
      rules:
        - alert: HomelabAutoscalerNoLeader
          annotations:
            description: 'No machines are powered on or off. Check the operator''s pods, and that Prometheus can scrape them.'
            runbook_url: 'docs/guides/monitoring.md#noleader'
            summary: 'No operator pod is the leader'
          expr: 'absent(leader_election_master_status{name="homelab-autoscaler"} == 1)'
          for: '5m'
          labels:
            severity: critical
        - alert: HomelabAutoscalerReconcileErrors
          annotations:
            description: 'The affected machines are not powered on or off. Check the operator''s log and run "homelab-autoscaler doctor".'
            runbook_url: 'docs/guides/monitoring.md#reconcileerrors'
            summary: 'Reconciles of controller {{ "{{" }} $labels.controller }} keep failing'
          expr: 'sum by (controller) (rate(controller_runtime_reconcile_errors_total{namespace="{{ .Release.Namespace }}"}[10m])) > 0.05'
          for: '15m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerUnexpectedException
          annotations:
            description: 'The reconcile is retried. Please report the traceback from the operator''s log as a bug.'
            runbook_url: 'docs/guides/monitoring.md#unexpectedexception'
            summary: 'The operator hit an unexpected exception'
          expr: 'increase(controller_runtime_reconcile_panics_total{namespace="{{ .Release.Namespace }}"}[1h]) > 0'
          labels:
            severity: warning
        - alert: HomelabAutoscalerWatchStalled
          annotations:
            description: 'The operator may react late to changes. Check the API server, the network and the operator''s log.'
            runbook_url: 'docs/guides/monitoring.md#watchstalled'
            summary: 'Operator pod {{ "{{" }} $labels.pod }} receives no updates from the API server'
          expr: 'max by (pod) (informer_silence_seconds{namespace="{{ .Release.Namespace }}"}) > 300'
          for: '5m'
          labels:
            severity: critical
        - alert: HomelabAutoscalerCertificateExpiring
          annotations:
            description: 'Cluster Autoscaler loads its certificate only at startup. Restart it after the certificate is renewed.'
            runbook_url: 'docs/integrations/cluster-autoscaler.md#certificateexpiring'
            summary: 'The gRPC {{ "{{" }} $labels.certificate }} certificate expires within two weeks'
          expr: 'min by (certificate) (homelab_autoscaler_provider_certificate_expiry_timestamp_seconds) - time() < 14 * 86400'
          for: '1h'
          labels:
            severity: warning
        - alert: HomelabAutoscalerWebhookErrors
          annotations:
            description: 'Invalid objects may be accepted and are reported only in their conditions. Check the operator''s log.'
            runbook_url: 'docs/guides/monitoring.md#webhookerrors'
            summary: 'The validating webhook returns errors'
          expr: 'rate(controller_runtime_webhook_requests_total{namespace="{{ .Release.Namespace }}",code!="200"}[10m]) > 0'
          for: '10m'
          labels:
            severity: warning
    - name: homelab-autoscaler-machines
      rules:
        - alert: HomelabAutoscalerNeedsHuman
          annotations:
            description: 'The machine may stay on until you fix the cause. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" for details.'
            runbook_url: 'docs/reference/reasons.md#needshuman'
            summary: 'Machine {{ "{{" }} $labels.slot }} cannot be powered off'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="NeedsHuman"}) == 1'
          labels:
            severity: critical
        - alert: HomelabAutoscalerPowerUnknown
          annotations:
            description: 'The machine is requested, or its power device reports it on. It gets no power-off. Check the machine.'
            runbook_url: 'docs/reference/reasons.md#powerunknown'
            summary: 'Machine {{ "{{" }} $labels.slot }} does not respond'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowerUnknown"}) == 1'
          for: '15m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerPowerMismatch
          annotations:
            description: 'The device''s power state does not match the observed state. Check the machine, and that spec.power of its slot refers to the right device.'
            runbook_url: 'docs/reference/reasons.md#powermismatch'
            summary: 'The power device of machine {{ "{{" }} $labels.slot }} reports an unexpected state'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowerMismatch"}) == 1'
          labels:
            severity: warning
        - alert: HomelabAutoscalerPowerFlapping
          annotations:
            description: 'Its shutdowns are paused. Find out what keeps powering it on or claiming it.'
            runbook_url: 'docs/reference/reasons.md#powerflapping'
            summary: 'Machine {{ "{{" }} $labels.slot }} is powered on and off too often'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowerFlapping"}) == 1'
          labels:
            severity: warning
        - alert: HomelabAutoscalerPowersOnByItself
          annotations:
            description: 'Check its Wake-on-LAN and power restore settings.'
            runbook_url: 'docs/reference/reasons.md#powersonbyitself'
            summary: 'Machine {{ "{{" }} $labels.slot }} comes back on after each shutdown'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowersOnByItself"}) == 1'
          labels:
            severity: warning
        - alert: HomelabAutoscalerExhausted
          annotations:
            description: 'The machine is temporarily not used. Fix the cause, then run "homelab-autoscaler on {{ "{{" }} $labels.slot }}" to retry.'
            runbook_url: 'docs/reference/reasons.md#exhausted'
            summary: 'Machine {{ "{{" }} $labels.slot }} failed to boot several times in a row'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="Exhausted"}) == 1'
          labels:
            severity: warning
        - alert: HomelabAutoscalerWrongMachine
          annotations:
            description: 'Compare the host name of each machine with spec.kubernetesNodeName of its slot.'
            runbook_url: 'docs/reference/reasons.md#wrongmachine'
            summary: 'Another machine has registered as the node of {{ "{{" }} $labels.slot }}'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="WrongMachine"}) == 1'
          for: '5m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerProtected
          annotations:
            description: 'It may run the control plane, the operator or other workloads. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" for the cause and the fix.'
            runbook_url: 'docs/reference/reasons.md#protected'
            summary: 'Machine {{ "{{" }} $labels.slot }} stays on because it is protected'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="Protected"}) == 1'
          for: '5m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerInvalidSlot
          annotations:
            description: 'The machine is not powered on or off. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" to see which field to change.'
            runbook_url: 'docs/reference/reasons.md#invalidslot'
            summary: 'The slot of machine {{ "{{" }} $labels.slot }} is invalid'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="InvalidSlot"}) == 1'
          for: '15m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerUnknownGroup
          annotations:
            description: 'The machine is not powered on or off. Create the Group, or correct the label infra.homecluster.dev/group of the slot.'
            runbook_url: 'docs/reference/reasons.md#unknowngroup'
            summary: 'Machine {{ "{{" }} $labels.slot }} is not in any pool'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="UnknownGroup"}) == 1'
          for: '15m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerRequestDenied
          annotations:
            description: 'Check RBAC, quotas and admission policies. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" to see the request and the error.'
            runbook_url: 'docs/reference/reasons.md#requestdenied'
            summary: 'The API server denies a request for machine {{ "{{" }} $labels.slot }}'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="RequestDenied"}) == 1'
          for: '15m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerDrainBlocked
          annotations:
            description: 'A PodDisruptionBudget is a common cause. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" to see what blocks the drain and how to force it.'
            runbook_url: 'docs/reference/reasons.md#drainblocked'
            summary: 'Machine {{ "{{" }} $labels.slot }} stays on because its drain is blocked'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="DrainBlocked"}) == 1'
          for: '1h'
          labels:
            severity: warning
        - alert: HomelabAutoscalerRemovalBlocked
          annotations:
            description: 'A PodDisruptionBudget is a common cause. The ScheduledMachine''s MachineReady condition shows what blocks the removal.'
            runbook_url: 'docs/integrations/cluster-api.md#removalblocked'
            summary: 'The Cluster API machine of ScheduledMachine {{ "{{" }} $labels.schedule }} cannot be removed'
          expr: 'max by (schedule) (homelab_autoscaler_schedule_removal_blocked) == 1'
          for: '1h'
          labels:
            severity: warning
        - alert: HomelabAutoscalerScheduleProviderUnresolved
          annotations:
            description: 'The machine keeps its last state. The ScheduledMachine''s SpotScheduleResolved condition shows the cause and the fix.'
            runbook_url: 'docs/integrations/schedule-providers.md#scheduleproviderunresolved'
            summary: 'The schedule provider of ScheduledMachine {{ "{{" }} $labels.schedule }} gives no answer'
          expr: 'max by (schedule) (homelab_autoscaler_schedule_provider_unresolved) == 1'
          for: '15m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerStartupPaused
          annotations:
            description: 'The machine is powered off 24 hours after the cordon. Finish the upgrade or maintenance, then uncordon the node.'
            runbook_url: 'docs/reference/reasons.md#startuppaused'
            summary: 'The node of machine {{ "{{" }} $labels.slot }} has been cordoned since it booted'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="StartupPaused"}) == 1'
          for: '1h'
          labels:
            severity: warning
        - alert: HomelabAutoscalerPoweredOff
          annotations:
            description: 'This is not a problem. The alert exists to inhibit other alerts for node {{ "{{" }} $labels.node }}.'
            runbook_url: 'docs/guides/monitoring.md#poweredoff'
            summary: 'Machine {{ "{{" }} $labels.slot }} was powered off by the operator'
          expr: 'max by (group, slot, node) (max_over_time(homelab_autoscaler_node_powered_off[5m])) == 1'
          labels:
            severity: none
        - alert: HomelabAutoscalerPoweredOffPod
          annotations:
            description: 'This is not a problem. The alert exists to inhibit other alerts for this pod.'
            runbook_url: 'docs/guides/monitoring.md#poweredoffpod'
            summary: 'Pod {{ "{{" }} $labels.pod }} belongs to a machine that the operator powered off'
          expr: |
            max by (namespace, pod) (max_over_time((
              kube_pod_info{created_by_kind=~"DaemonSet|Node"} and on (node) homelab_autoscaler_node_powered_off
            )[10m:1m]))
          labels:
            severity: none
        - alert: HomelabAutoscalerPoweredOffDaemonSet
          annotations:
            description: 'This is not a problem. The alert exists to inhibit other alerts for this DaemonSet.'
            runbook_url: 'docs/guides/monitoring.md#poweredoffdaemonset'
            summary: 'DaemonSet {{ "{{" }} $labels.daemonset }} is healthy except on machines that the operator powered off'
          expr: |
            max_over_time((
              max by (namespace, daemonset) (
                kube_daemonset_status_desired_number_scheduled - kube_daemonset_status_number_available
                + kube_daemonset_status_number_misscheduled
                and kube_daemonset_status_updated_number_scheduled == kube_daemonset_status_desired_number_scheduled
              )
              == count by (namespace, daemonset) (max by (namespace, daemonset, node) (label_replace(
                kube_pod_info{created_by_kind="DaemonSet"} and on (node) homelab_autoscaler_node_powered_off
                unless on (namespace, pod) kube_pod_status_ready{condition="true"} == 1,
                "daemonset", "$1", "created_by_name", "(.+)"
              )))
            )[10m:1m])
          labels:
            severity: none
        - alert: HomelabAutoscalerPoweredOffTargets
          annotations:
            description: 'This is not a problem. The alert exists to inhibit TargetDown for this job.'
            runbook_url: 'docs/guides/monitoring.md#poweredofftargets'
            summary: 'The targets of job {{ "{{" }} $labels.job }} are down only on machines that the operator powered off'
          expr: |
            max_over_time((
              count by (job, namespace, service) (up == 0)
              unless count by (job, namespace, service) (
                up == 0
                unless on (node) homelab_autoscaler_node_powered_off
                unless on (namespace, pod) (
                  kube_pod_info{created_by_kind=~"DaemonSet|Node"} and on (node) homelab_autoscaler_node_powered_off
                )
              )
            )[10m:1m])
          labels:
            severity: none
        - alert: HomelabAutoscalerAgentNotReady
          annotations:
            description: 'The programs in killIfCommands do not take the machine out of the cluster. Run "homelab-autoscaler doctor" to see why.'
            runbook_url: 'docs/reference/reasons.md#agentnotready'
            summary: 'Node {{ "{{" }} $labels.node }} has no ready reclaim agent'
          expr: 'max by (node) (homelab_autoscaler_node_agent_not_ready) == 1'
          for: '5m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerMassFailure
          annotations:
            description: 'Automatic shutdowns are delayed. Check what the machines share, such as a network switch or a circuit breaker.'
            runbook_url: 'docs/reference/reasons.md#massfailure'
            summary: 'Most machines in pool {{ "{{" }} $labels.group }} became unreachable at the same time'
          expr: 'max by (group) (homelab_autoscaler_group_condition{condition="MassFailure",status="True"}) == 1'
          labels:
            severity: critical
        - alert: HomelabAutoscalerUpsOnBattery
          annotations:
            description: 'No machine is powered on, and the running machines are shed. Run "homelab-autoscaler ups status" for details.'
            runbook_url: 'docs/guides/monitoring.md#upsonbattery'
            summary: 'The UPS of pool {{ "{{" }} $labels.group }} is on battery'
          expr: 'max by (group) (homelab_autoscaler_group_ups_state{state=~"OnBattery|Shedding"}) == 1'
          labels:
            severity: critical
        - alert: HomelabAutoscalerUpsBlocked
          annotations:
            description: 'The machines lose power when the battery is empty. End the freeze.'
            runbook_url: 'docs/reference/reasons.md#upsblocked'
            summary: 'Pool {{ "{{" }} $labels.group }} is on battery and cannot shed its machines'
          expr: 'max by (group) (homelab_autoscaler_group_condition{condition="UpsBlocked",status="True"}) == 1'
          labels:
            severity: critical
        - alert: HomelabAutoscalerUpsUnreachable
          annotations:
            description: 'The operator notices neither a power cut nor its end. Run "homelab-autoscaler ups status" to see the cause.'
            runbook_url: 'docs/reference/reasons.md#upsunreachable'
            summary: 'The UPS of pool {{ "{{" }} $labels.group }} cannot be read'
          expr: 'max by (group) (homelab_autoscaler_group_condition{condition="UpsUnreachable",status="True"}) == 1'
          for: '5m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerMaintenanceBootFailed
          annotations:
            description: 'The machine may also fail to boot when it is needed. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" for details.'
            runbook_url: 'docs/reference/reasons.md#maintenancebootfailed'
            summary: 'Machine {{ "{{" }} $labels.slot }} did not boot for its maintenance wake'
          expr: 'max by (group, slot) (homelab_autoscaler_slot_condition{condition="MaintenanceBootFailed"}) == 1'
          labels:
            severity: warning
        - alert: HomelabAutoscalerWakeOnDemandNotReady
          annotations:
            description: 'Pending pods do not start machines, and idle machines stay on. Run "homelab-autoscaler status" to see the cause.'
            runbook_url: 'docs/reference/reasons.md#wakeondemandready'
            summary: 'Wake on demand does not work for pool {{ "{{" }} $labels.group }}'
          expr: 'max by (group) (homelab_autoscaler_group_condition{condition="WakeOnDemandReady",status="False"}) == 1'
          for: '5m'
          labels:
            severity: warning
        - alert: HomelabAutoscalerKeptOnByStrayPod
          annotations:
            description: 'For a day, only pods that did not wake the machine have kept it on. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" for the fix.'
            runbook_url: 'docs/guides/monitoring.md#keptonbystraypod'
            summary: 'Pod {{ "{{" }} $labels.stray_pod }} keeps machine {{ "{{" }} $labels.slot }} on'
          expr: 'time() - min by (group, slot, stray_pod) (homelab_autoscaler_slot_stray_pod_since_timestamp_seconds) > 86400'
          labels:
            severity: warning
        - alert: HomelabAutoscalerKeptOnByActivity
          annotations:
            description: 'For a day, the machine has been in use or its check has failed. Run "homelab-autoscaler explain {{ "{{" }} $labels.slot }}" for the reason.'
            runbook_url: 'docs/guides/monitoring.md#keptonbyactivity'
            summary: 'The activity check keeps machine {{ "{{" }} $labels.slot }} on ({{ "{{" }} $labels.reason }})'
          expr: 'time() - min by (group, slot, reason) (homelab_autoscaler_slot_in_use_since_timestamp_seconds) > 86400'
          labels:
            severity: warning
        - alert: HomelabAutoscalerClusterAutoscalerDisconnected
          annotations:
            description: 'Pending pods do not start machines, and idle machines stay on. Check Cluster Autoscaler''s pod and its certificate.'
            runbook_url: 'docs/reference/reasons.md#autoscalerconnected'
            summary: 'Cluster Autoscaler has stopped calling the operator for pool {{ "{{" }} $labels.group }}'
          expr: 'max by (group) (homelab_autoscaler_group_condition{condition="AutoscalerConnected",reason="Disconnected"}) == 1'
          for: '5m'
          labels:
            severity: warning
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with merge (dict) (.Values.serviceMonitor.additionalLabels | default dict) (include "homelab-autoscaler.labels" . | fromYaml) }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
  namespace: '{{ .Release.Namespace }}'
spec:
  endpoints:
    - interval: {{ .Values.serviceMonitor.interval | quote }}
      port: metrics
  selector:
    matchLabels:
      app.kubernetes.io/component: metrics
      app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
{{- end }}
{{- if .Values.serviceMonitor.enabled }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-metrics
  namespace: '{{ .Release.Namespace }}'
spec:
  ingress:
    -
      {{- with .Values.networkPolicy.metricsIngress }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      ports:
        - port: metrics
          protocol: TCP
  podSelector:
    matchLabels:
      app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
  policyTypes:
    - Ingress
{{- end }}
{{- end }}
