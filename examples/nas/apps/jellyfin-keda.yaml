# Scales jellyfin.yaml between zero and one replica, and holds each request until the pod is ready.
# Create the InterceptorRoute first, because the ScaledObject refers to it.
apiVersion: http.keda.sh/v1beta1
kind: InterceptorRoute
metadata:
  name: jellyfin
  namespace: default
spec:
  target: {service: jellyfin, port: 8096}
  rules:
    - hosts: [jellyfin.example.com]
  scalingMetric:  # keep both metrics
    concurrency: {targetValue: 100}
    requestRate: {targetValue: 100, window: 1m}
  timeouts:
    readiness: 10m  # must outlast a shutdown, a boot and the kubelet's next attempt to mount
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: jellyfin
  namespace: default
spec:
  scaleTargetRef: {name: jellyfin}
  minReplicaCount: 0
  maxReplicaCount: 1
  cooldownPeriod: 900  # seconds; must outlast a boot, because a TV gives up before that
  triggers:
    - type: external-push
      metadata:
        scalerAddress: keda-add-ons-http-external-scaler.keda:9090  # KEDA is in the namespace "keda"
        interceptorRoute: jellyfin
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: jellyfin
  namespace: keda  # the namespace of the Service below
  annotations:
    # For ingress-nginx, which waits only 60 seconds. With another controller, check its response timeout.
    nginx.ingress.kubernetes.io/proxy-read-timeout: "660"
spec:
  # Uses the default IngressClass. To choose another one, set ingressClassName.
  rules:
    - host: jellyfin.example.com  # as above
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: keda-add-ons-http-interceptor-proxy
                port: {number: 8080}
