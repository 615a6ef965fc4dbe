apiVersion: v1
kind: Service
metadata:
  name: homelab-autoscaler-page
  namespace: homelab-autoscaler-system
  labels:
    app.kubernetes.io/name: homelab-autoscaler
spec:
  # Every replica that is ready answers, whoever leads.
  selector:
    app.kubernetes.io/name: homelab-autoscaler
  ports:
    - name: page
      port: 443
      targetPort: page
      protocol: TCP
