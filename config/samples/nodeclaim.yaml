# A manual claim. It powers rack-1 on and keeps it on until you delete the claim. The machine stays on even if it is
# idle.
#
# `homelab-autoscaler on rack-1` makes the same request, and the operator calculates the deadline. In a manifest, set
# spec.deadlineAt to at least 12m10s from now, for example to the output of `date -u -d '+15 min' +%FT%TZ`. Without a
# deadline, a boot that never starts blocks the slot until you delete the claim. This sample uses a distant deadline so
# that it stays valid.
apiVersion: infra.homecluster.dev/v2alpha1
kind: NodeClaim
metadata:
  name: rack-1-manual
  labels:
    infra.homecluster.dev/group: rack
    infra.homecluster.dev/node: rack-1
spec:
  slotRef:
    name: rack-1
  request:
    call: Manual
    group: rack
  deadlineAt: "2099-01-01T00:00:00Z"
