# Add these keys to your argocd-cm ConfigMap. See docs/guides/gitops.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: argocd-cm
  namespace: argocd
data:
  resource.customizations.health.infra.homecluster.dev_Group: &health |
    local progressing = {Progressing = true, MachineNotReady = true, SlotBusy = true}
    local status = obj.status or {}
    if status.observedGeneration == obj.metadata.generation then
      for _, condition in ipairs(status.conditions or {}) do
        if condition.type == "Ready" then
          local health = "Degraded"
          if condition.status == "True" then
            health = "Healthy"
          elseif progressing[condition.reason] then
            health = "Progressing"
          end
          return {status = health, message = condition.message}
        end
      end
    end
    return {status = "Progressing", message = "Waiting for the operator"}
  resource.customizations.health.infra.homecluster.dev_Node: *health
  resource.customizations.health.5spot.finos.org_ScheduledMachine: *health
  resource.customizations.health.spotschedules.5spot.finos.org_TimeBasedSpotSchedule: *health
  resource.customizations.health.spotschedules.5spot.finos.org_PrometheusSpotSchedule: *health
