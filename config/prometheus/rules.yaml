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
        - alert: HomelabAutoscalerNoLeader
          expr: absent(leader_election_master_status{name="homelab-autoscaler"} == 1)
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: No operator pod is the leader
            description: No machines are powered on or off. Check the operator's pods, and that Prometheus can scrape them.
            runbook_url: docs/guides/monitoring.md#noleader
        - alert: HomelabAutoscalerReconcileErrors
          expr: sum by (controller) (rate(controller_runtime_reconcile_errors_total{namespace="homelab-autoscaler-system"}[10m])) > 0.05
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Reconciles of controller {{ $labels.controller }} keep failing
            description: The affected machines are not powered on or off. Check the operator's log and run "homelab-autoscaler doctor".
            runbook_url: docs/guides/monitoring.md#reconcileerrors
        - alert: HomelabAutoscalerUnexpectedException
          expr: increase(controller_runtime_reconcile_panics_total{namespace="homelab-autoscaler-system"}[1h]) > 0
          labels: {severity: warning}
          annotations:
            summary: The operator hit an unexpected exception
            description: The reconcile is retried. Please report the traceback from the operator's log as a bug.
            runbook_url: docs/guides/monitoring.md#unexpectedexception
        - alert: HomelabAutoscalerWatchStalled
          expr: max by (pod) (informer_silence_seconds{namespace="homelab-autoscaler-system"}) > 300
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: Operator pod {{ $labels.pod }} receives no updates from the API server
            description: The operator may react late to changes. Check the API server, the network and the operator's log.
            runbook_url: docs/guides/monitoring.md#watchstalled
        - alert: HomelabAutoscalerCertificateExpiring
          expr: min by (certificate) (homelab_autoscaler_provider_certificate_expiry_timestamp_seconds) - time() < 14 * 86400
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: The gRPC {{ $labels.certificate }} certificate expires within two weeks
            description: Cluster Autoscaler loads its certificate only at startup. Restart it after the certificate is renewed.
            runbook_url: docs/integrations/cluster-autoscaler.md#certificateexpiring
        - alert: HomelabAutoscalerWebhookErrors
          expr: rate(controller_runtime_webhook_requests_total{namespace="homelab-autoscaler-system",code!="200"}[10m]) > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: The validating webhook returns errors
            description: Invalid objects may be accepted and are reported only in their conditions. Check the operator's log.
            runbook_url: docs/guides/monitoring.md#webhookerrors
    # `max by` drops the pod label, so that a change of leader does not start a new alert.
    - name: homelab-autoscaler-machines
      rules:
        - alert: HomelabAutoscalerNeedsHuman
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="NeedsHuman"}) == 1
          labels: {severity: critical}
          annotations:
            summary: Machine {{ $labels.slot }} cannot be powered off
            description: The machine may stay on until you fix the cause. Run "homelab-autoscaler explain {{ $labels.slot }}" for details.
            runbook_url: docs/reference/reasons.md#needshuman
        - alert: HomelabAutoscalerPowerUnknown
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowerUnknown"}) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} does not respond
            description: The machine is requested, or its power device reports it on. It gets no power-off. Check the machine.
            runbook_url: docs/reference/reasons.md#powerunknown
        - alert: HomelabAutoscalerPowerMismatch
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowerMismatch"}) == 1
          labels: {severity: warning}
          annotations:
            summary: The power device of machine {{ $labels.slot }} reports an unexpected state
            description: The device's power state does not match the observed state. Check the machine, and that spec.power of its slot refers to the right device.
            runbook_url: docs/reference/reasons.md#powermismatch
        - alert: HomelabAutoscalerPowerFlapping
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowerFlapping"}) == 1
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} is powered on and off too often
            description: Its shutdowns are paused. Find out what keeps powering it on or claiming it.
            runbook_url: docs/reference/reasons.md#powerflapping
        - alert: HomelabAutoscalerPowersOnByItself
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="PowersOnByItself"}) == 1
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} comes back on after each shutdown
            description: Check its Wake-on-LAN and power restore settings.
            runbook_url: docs/reference/reasons.md#powersonbyitself
        - alert: HomelabAutoscalerExhausted
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="Exhausted"}) == 1
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} failed to boot several times in a row
            description: The machine is temporarily not used. Fix the cause, then run "homelab-autoscaler on {{ $labels.slot }}" to retry.
            runbook_url: docs/reference/reasons.md#exhausted
        - alert: HomelabAutoscalerWrongMachine
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="WrongMachine"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Another machine has registered as the node of {{ $labels.slot }}
            description: Compare the host name of each machine with spec.kubernetesNodeName of its slot.
            runbook_url: docs/reference/reasons.md#wrongmachine
        - alert: HomelabAutoscalerProtected
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="Protected"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} stays on because it is protected
            description: It may run the control plane, the operator or other workloads. Run "homelab-autoscaler explain {{ $labels.slot }}" for the cause and the fix.
            runbook_url: docs/reference/reasons.md#protected
        - alert: HomelabAutoscalerInvalidSlot
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="InvalidSlot"}) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The slot of machine {{ $labels.slot }} is invalid
            description: The machine is not powered on or off. Run "homelab-autoscaler explain {{ $labels.slot }}" to see which field to change.
            runbook_url: docs/reference/reasons.md#invalidslot
        - alert: HomelabAutoscalerUnknownGroup
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="UnknownGroup"}) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} is not in any pool
            description: The machine is not powered on or off. Create the Group, or correct the label infra.homecluster.dev/group of the slot.
            runbook_url: docs/reference/reasons.md#unknowngroup
        - alert: HomelabAutoscalerRequestDenied
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="RequestDenied"}) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The API server denies a request for machine {{ $labels.slot }}
            description: Check RBAC, quotas and admission policies. Run "homelab-autoscaler explain {{ $labels.slot }}" to see the request and the error.
            runbook_url: docs/reference/reasons.md#requestdenied
        - alert: HomelabAutoscalerDrainBlocked
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="DrainBlocked"}) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} stays on because its drain is blocked
            description: A PodDisruptionBudget is a common cause. Run "homelab-autoscaler explain {{ $labels.slot }}" to see what blocks the drain and how to force it.
            runbook_url: docs/reference/reasons.md#drainblocked
        - alert: HomelabAutoscalerRemovalBlocked
          expr: max by (schedule) (homelab_autoscaler_schedule_removal_blocked) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: The Cluster API machine of ScheduledMachine {{ $labels.schedule }} cannot be removed
            description: A PodDisruptionBudget is a common cause. The ScheduledMachine's MachineReady condition shows what blocks the removal.
            runbook_url: docs/integrations/cluster-api.md#removalblocked
        - alert: HomelabAutoscalerScheduleProviderUnresolved
          expr: max by (schedule) (homelab_autoscaler_schedule_provider_unresolved) == 1
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: The schedule provider of ScheduledMachine {{ $labels.schedule }} gives no answer
            description: The machine keeps its last state. The ScheduledMachine's SpotScheduleResolved condition shows the cause and the fix.
            runbook_url: docs/integrations/schedule-providers.md#scheduleproviderunresolved
        - alert: HomelabAutoscalerStartupPaused
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="StartupPaused"}) == 1
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: The node of machine {{ $labels.slot }} has been cordoned since it booted
            description: The machine is powered off 24 hours after the cordon. Finish the upgrade or maintenance, then uncordon the node.
            runbook_url: docs/reference/reasons.md#startuppaused
        - alert: HomelabAutoscalerPoweredOff
          expr: max by (group, slot, node) (max_over_time(homelab_autoscaler_node_powered_off[5m])) == 1
          labels: {severity: none}
          annotations:
            summary: Machine {{ $labels.slot }} was powered off by the operator
            description: This is not a problem. The alert exists to inhibit other alerts for node {{ $labels.node }}.
            runbook_url: docs/guides/monitoring.md#poweredoff
        # The next three alerts outlast their cause by 10 minutes. The alert that they inhibit is firing already, so a
        # short failure on a node that is on would otherwise be reported at once.
        - alert: HomelabAutoscalerPoweredOffPod
          expr: |
            max by (namespace, pod) (max_over_time((
              kube_pod_info{created_by_kind=~"DaemonSet|Node"} and on (node) homelab_autoscaler_node_powered_off
            )[10m:1m]))
          labels: {severity: none}
          annotations:
            summary: Pod {{ $labels.pod }} belongs to a machine that the operator powered off
            description: This is not a problem. The alert exists to inhibit other alerts for this pod.
            runbook_url: docs/guides/monitoring.md#poweredoffpod
        # A pod on a Node that is off counts as unavailable if it tolerates the Node's taints, or else as misscheduled.
        - alert: HomelabAutoscalerPoweredOffDaemonSet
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
          labels: {severity: none}
          annotations:
            summary: DaemonSet {{ $labels.daemonset }} is healthy except on machines that the operator powered off
            description: This is not a problem. The alert exists to inhibit other alerts for this DaemonSet.
            runbook_url: docs/guides/monitoring.md#poweredoffdaemonset
        - alert: HomelabAutoscalerPoweredOffTargets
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
          labels: {severity: none}
          annotations:
            summary: The targets of job {{ $labels.job }} are down only on machines that the operator powered off
            description: This is not a problem. The alert exists to inhibit TargetDown for this job.
            runbook_url: docs/guides/monitoring.md#poweredofftargets
        - alert: HomelabAutoscalerAgentNotReady
          expr: max by (node) (homelab_autoscaler_node_agent_not_ready) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Node {{ $labels.node }} has no ready reclaim agent
            description: The programs in killIfCommands do not take the machine out of the cluster. Run "homelab-autoscaler doctor" to see why.
            runbook_url: docs/reference/reasons.md#agentnotready
        - alert: HomelabAutoscalerMassFailure
          expr: max by (group) (homelab_autoscaler_group_condition{condition="MassFailure",status="True"}) == 1
          labels: {severity: critical}
          annotations:
            summary: Most machines in pool {{ $labels.group }} became unreachable at the same time
            description: Automatic shutdowns are delayed. Check what the machines share, such as a network switch or a circuit breaker.
            runbook_url: docs/reference/reasons.md#massfailure
        - alert: HomelabAutoscalerUpsOnBattery
          expr: max by (group) (homelab_autoscaler_group_ups_state{state=~"OnBattery|Shedding"}) == 1
          labels: {severity: critical}
          annotations:
            summary: The UPS of pool {{ $labels.group }} is on battery
            description: No machine is powered on, and the running machines are shed. Run "homelab-autoscaler ups status" for details.
            runbook_url: docs/guides/monitoring.md#upsonbattery
        - alert: HomelabAutoscalerUpsBlocked
          expr: max by (group) (homelab_autoscaler_group_condition{condition="UpsBlocked",status="True"}) == 1
          labels: {severity: critical}
          annotations:
            summary: Pool {{ $labels.group }} is on battery and cannot shed its machines
            description: The machines lose power when the battery is empty. End the freeze.
            runbook_url: docs/reference/reasons.md#upsblocked
        - alert: HomelabAutoscalerUpsUnreachable
          expr: max by (group) (homelab_autoscaler_group_condition{condition="UpsUnreachable",status="True"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: The UPS of pool {{ $labels.group }} cannot be read
            description: The operator notices neither a power cut nor its end. Run "homelab-autoscaler ups status" to see the cause.
            runbook_url: docs/reference/reasons.md#upsunreachable
        - alert: HomelabAutoscalerMaintenanceBootFailed
          expr: max by (group, slot) (homelab_autoscaler_slot_condition{condition="MaintenanceBootFailed"}) == 1
          labels: {severity: warning}
          annotations:
            summary: Machine {{ $labels.slot }} did not boot for its maintenance wake
            description: The machine may also fail to boot when it is needed. Run "homelab-autoscaler explain {{ $labels.slot }}" for details.
            runbook_url: docs/reference/reasons.md#maintenancebootfailed
        - alert: HomelabAutoscalerWakeOnDemandNotReady
          expr: max by (group) (homelab_autoscaler_group_condition{condition="WakeOnDemandReady",status="False"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Wake on demand does not work for pool {{ $labels.group }}
            description: Pending pods do not start machines, and idle machines stay on. Run "homelab-autoscaler status" to see the cause.
            runbook_url: docs/reference/reasons.md#wakeondemandready
        - alert: HomelabAutoscalerKeptOnByStrayPod
          expr: time() - min by (group, slot, stray_pod) (homelab_autoscaler_slot_stray_pod_since_timestamp_seconds) > 86400
          labels: {severity: warning}
          annotations:
            summary: Pod {{ $labels.stray_pod }} keeps machine {{ $labels.slot }} on
            description: For a day, only pods that did not wake the machine have kept it on. Run "homelab-autoscaler explain {{ $labels.slot }}" for the fix.
            runbook_url: docs/guides/monitoring.md#keptonbystraypod
        - alert: HomelabAutoscalerKeptOnByActivity
          expr: time() - min by (group, slot, reason) (homelab_autoscaler_slot_in_use_since_timestamp_seconds) > 86400
          labels: {severity: warning}
          annotations:
            summary: The activity check keeps machine {{ $labels.slot }} on ({{ $labels.reason }})
            description: For a day, the machine has been in use or its check has failed. Run "homelab-autoscaler explain {{ $labels.slot }}" for the reason.
            runbook_url: docs/guides/monitoring.md#keptonbyactivity
        - alert: HomelabAutoscalerClusterAutoscalerDisconnected
          expr: max by (group) (homelab_autoscaler_group_condition{condition="AutoscalerConnected",reason="Disconnected"}) == 1
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: Cluster Autoscaler has stopped calling the operator for pool {{ $labels.group }}
            description: Pending pods do not start machines, and idle machines stay on. Check Cluster Autoscaler's pod and its certificate.
            runbook_url: docs/reference/reasons.md#autoscalerconnected
