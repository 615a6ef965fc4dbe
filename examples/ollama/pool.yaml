# The pool of the GPU machine. See docs/use-cases/ollama.md.
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata:
  name: gpu
  namespace: homelab-pools
spec:
  adoptRunningMachines: true
  wakeOnDemand:
    idleTimeout: 2m  # starts when KEDA has deleted the pod
  nodeTaints:
    # Keeps other pods off the machine. NVIDIA's device plugin tolerates this key.
    - {key: nvidia.com/gpu, value: present, effect: NoSchedule}
