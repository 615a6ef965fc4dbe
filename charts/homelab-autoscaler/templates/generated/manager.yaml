{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-job
description: 'Pods of Homelab Autoscaler''s startup and shutdown Jobs.'
preemptionPolicy: PreemptLowerPriority
value: 1000000
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: {{ include "homelab-autoscaler.fullname" . | quote }}
  namespace: '{{ .Release.Namespace }}'
spec:
  replicas: {{ include "homelab-autoscaler.replicas" . }}
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
  strategy:
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
    type: RollingUpdate
  template:
    metadata:
      {{- with .Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      labels:
        app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
        {{- with merge (dict) (.Values.podLabels | default dict) (.Values.commonLabels | default dict) }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if .Values.nameOverride }}
        homelab-autoscaler.dev/manager: 'true'
        {{- end }}
    spec:
      {{- with .Values.affinity | default dict | toJson | replace `"app.kubernetes.io/name":"homelab-autoscaler"` (printf `"app.kubernetes.io/name":"%s"` (include "homelab-autoscaler.name" .)) | fromJson }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      automountServiceAccountToken: true
      containers:
        - args:
            - manager
            {{- if .Values.allNamespaces.enabled }}
            - --all-namespaces
            {{- else }}
            - '--namespace={{ .Values.pools.namespace }}'
            {{- end }}
            - '--webhook-address=:9443'
            {{- if .Values.nodes.allowControlPlane }}
            - --allow-control-plane
            {{- end }}
            {{- if .Values.certManager.enabled }}
            - --webhook-cert-dir=/etc/webhook
            {{- end }}
            {{- if .Values.clusterAPI.enabled }}
            - --cluster-api
            {{- end }}
            {{- if .Values.clusterAutoscaler.enabled }}
            - '--autoscaler={{ .Release.Namespace }}/homelab-cluster-autoscaler'
            {{- end }}
            {{- if .Values.followingApps.enabled }}
            - --following-apps
            {{- end }}
            {{- if .Values.notifications.enabled }}
            - --notify-url-file=/etc/notify/url
            {{- end }}
            {{- if .Values.notifications.enabled }}
            - '--notify-format={{ .Values.notifications.format }}'
            {{- end }}
            {{- if .Values.wakeOnConnection.enabled }}
            - --wake-on-connection
            {{- end }}
            {{- if .Values.wakeOnLan.enabled }}
            - --wake-on-lan
            {{- end }}
            {{- if .Values.webUI.enabled }}
            - '--web-address=:8443'
            {{- end }}
            {{- if .Values.webUI.forwardAuth.enabled }}
            - --web-proxy-secret-file=/etc/web-proxy/secret
            {{- end }}
            {{- if .Values.webUI.forwardAuth.enabled }}
            - '--web-user-header={{ .Values.webUI.forwardAuth.userHeader }}'
            {{- end }}
            {{- if .Values.webUI.forwardAuth.enabled }}
            - '--web-groups-header={{ .Values.webUI.forwardAuth.groupsHeader }}'
            {{- end }}
            {{- if .Values.webUI.plaintext }}
            - --web-plaintext
            {{- end }}
            {{- if .Values.webhookClientAuth.enabled }}
            - --webhook-client-ca=/etc/webhook-client-ca/ca.crt
            {{- end }}
            {{- if .Values.clusterAPI.workloadClusters.enabled }}
            - --workload-clusters
            {{- end }}
            {{- if .Values.serviceMonitor.enabled }}
            - '--metrics-address=:8080'
            {{- end }}
            {{- range .Values.nodes.allowed }}
            - '--allowed-node={{ . }}'
            {{- end }}
            {{- range $name, $server := .Values.prometheusSchedules.servers }}
            - '--prometheus-server={{ $name }}={{ $server.url }}'
            {{- end }}
            {{- range .Values.wakeOnDemand.namespaces }}
            - '--wake-namespace={{ . }}'
            {{- end }}
            {{- if ne (int .Values.wakeOnDemand.priorityCutoff) -10 }}
            - '--wake-priority-cutoff={{ int .Values.wakeOnDemand.priorityCutoff }}'
            {{- end }}
            {{- range .Values.probes.allowed }}
            - '--allowed-probe={{ . }}'
            {{- end }}
            {{- range $index, $server := .Values.ups.servers }}
            - '--ups-server={{ $server.address }}{{ with $server.secretName }}=/etc/ups-servers/{{ $index }}/{{ . }}{{ end }}'
            {{- end }}
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: NODE_NAME
              valueFrom:
                fieldRef:
                  fieldPath: spec.nodeName
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          image: {{ include "homelab-autoscaler.image" . | quote }}
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 20
            timeoutSeconds: 5
          name: manager
          ports:
            - containerPort: 8080
              name: metrics
              protocol: TCP
            - containerPort: 8081
              name: health
              protocol: TCP
            - containerPort: 9443
              name: webhook
              protocol: TCP
            - containerPort: 50051
              name: grpc
              protocol: TCP
            {{- if .Values.webUI.enabled }}
            - containerPort: 8443
              name: web-ui
              protocol: TCP
            {{- end }}
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 10
            timeoutSeconds: 5
          {{- with .Values.resources }}
          resources:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          {{- with .Values.securityContext }}
          securityContext:
            {{- toYaml . | nindent 12 }}
          {{- end }}
          startupProbe:
            failureThreshold: 60
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 2
          volumeMounts:
            - mountPath: /tmp
              name: tmp
            {{- if .Values.certManager.enabled }}
            - mountPath: /etc/webhook
              name: webhook
              readOnly: true
            {{- end }}
            {{- if .Values.notifications.enabled }}
            - mountPath: /etc/notify
              name: notify
              readOnly: true
            {{- end }}
            {{- if .Values.webUI.forwardAuth.enabled }}
            - mountPath: /etc/web-proxy
              name: web-proxy
              readOnly: true
            {{- end }}
            {{- if .Values.webhookClientAuth.enabled }}
            - mountPath: /etc/webhook-client-ca
              name: webhook-client-ca
              readOnly: true
            {{- end }}
            {{- range $name, $server := .Values.prometheusSchedules.servers }}
            {{- with $server.secretName }}
            - name: 'prometheus-{{ $name }}'
              mountPath: '/etc/prometheus-servers/{{ $name }}'
              readOnly: true
            {{- end }}
            {{- end }}
            {{- range $index, $server := .Values.ups.servers }}
            {{- with $server.secretName }}
            - name: 'ups-{{ $index }}'
              mountPath: '/etc/ups-servers/{{ $index }}/{{ . }}'
              readOnly: true
            {{- end }}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.image.pullPolicy }}
          imagePullPolicy: {{ . }}
          {{- end }}
      enableServiceLinks: false
      priorityClassName: {{ .Values.priorityClassName | quote }}
      {{- with .Values.podSecurityContext }}
      securityContext:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      serviceAccountName: {{ include "homelab-autoscaler.serviceAccountName" . | quote }}
      terminationGracePeriodSeconds: 45
      {{- with .Values.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      volumes:
        - emptyDir:
            medium: Memory
            sizeLimit: '8Mi'
          name: tmp
        {{- if .Values.certManager.enabled }}
        - name: webhook
          secret:
            defaultMode: 288
            secretName: homelab-autoscaler-webhook
        {{- end }}
        {{- if .Values.notifications.enabled }}
        - name: notify
          secret:
            defaultMode: 288
            secretName: '{{ .Values.notifications.secretName }}'
        {{- end }}
        {{- if .Values.webUI.forwardAuth.enabled }}
        - name: web-proxy
          secret:
            defaultMode: 288
            optional: true
            secretName: '{{ .Values.webUI.forwardAuth.secretName }}'
        {{- end }}
        {{- if .Values.webhookClientAuth.enabled }}
        - configMap:
            name: homelab-autoscaler-webhook-client-ca
          name: webhook-client-ca
        {{- end }}
        {{- range $name, $server := .Values.prometheusSchedules.servers }}
        {{- with $server.secretName }}
        - name: 'prometheus-{{ $name }}'
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288
            optional: true
        {{- end }}
        {{- end }}
        {{- range $index, $server := .Values.ups.servers }}
        {{- with $server.secretName }}
        - name: 'ups-{{ $index }}'
          secret:
            secretName: {{ . | quote }}
            defaultMode: 288
            optional: true
        {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
