apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - bases/5spot.finos.org_scheduledmachines.yaml
  - bases/infra.homecluster.dev_groups.yaml
  - bases/infra.homecluster.dev_nodeclaims.yaml
  - bases/infra.homecluster.dev_nodehistories.yaml
  - bases/infra.homecluster.dev_nodereclaims.yaml
  - bases/infra.homecluster.dev_nodes.yaml
  - bases/spotschedules.5spot.finos.org_prometheusspotschedules.yaml
  - bases/spotschedules.5spot.finos.org_timebasedspotschedules.yaml
