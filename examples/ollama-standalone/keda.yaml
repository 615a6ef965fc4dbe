# Scales the proxy between zero and one replica. See docs/use-cases/ollama-standalone.md.
# Create the InterceptorRoute first, because the ScaledObject refers to it.
apiVersion: http.keda.sh/v1beta1
kind: InterceptorRoute
metadata:
  name: ollama
  namespace: ollama
spec:
  target: {service: ollama, port: 11434}
  rules:
    - hosts: [ollama.example.com]
  scalingMetric:  # keep both metrics
    concurrency: {targetValue: 100}
    requestRate: {targetValue: 100, window: 1m}
  timeouts:
    readiness: 10m  # must outlast a shutdown, a pause of two minutes and a boot
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: ollama
  namespace: ollama
spec:
  scaleTargetRef: {name: ollama}
  minReplicaCount: 0
  maxReplicaCount: 1
  cooldownPeriod: 300  # seconds; must outlast a boot
  triggers:
    - type: external-push
      metadata:
        scalerAddress: keda-add-ons-http-external-scaler.keda:9090  # KEDA is in the namespace "keda"
        interceptorRoute: ollama
