# Sends requests to KEDA's interceptor, which holds them until Ollama is ready. See docs/use-cases/ollama.md.
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: ollama
  namespace: keda  # the namespace of the Service below
  annotations:
    # For ingress-nginx, which waits only 60 seconds. With another controller, check its response timeout.
    nginx.ingress.kubernetes.io/proxy-read-timeout: "660"
spec:
  # Uses the default IngressClass. To choose another one, set ingressClassName.
  rules:
    - host: ollama.example.com  # as in keda.yaml
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: keda-add-ons-http-interceptor-proxy
                port: {number: 8080}
