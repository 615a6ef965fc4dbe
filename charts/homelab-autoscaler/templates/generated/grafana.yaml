{{- /* Generated from config/ by hack/generate_chart.py. Do not edit. */}}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  labels:
    app.kubernetes.io/name: {{ include "homelab-autoscaler.name" . | quote }}
    grafana_dashboard: '1'
    {{- with include "homelab-autoscaler.labels" . | fromYaml }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  name: homelab-autoscaler-dashboard
  namespace: {{ default .Release.Namespace .Values.dashboard.namespace | quote }}
  {{- with .Values.dashboard.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  homelab-autoscaler.json: |
    {
      "uid": "homelab-autoscaler",
      "title": "Homelab Autoscaler",
      "description": "Power state, boots, energy use and cost of the machines that Homelab Autoscaler manages.",
      "tags": [
        "homelab-autoscaler",
        "kubernetes"
      ],
      "schemaVersion": 39,
      "graphTooltip": 1,
      "time": {
        "from": "now-24h",
        "to": "now"
      },
      "refresh": "1m",
      "templating": {
        "list": [
          {
            "name": "datasource",
            "label": "Data source",
            "type": "datasource",
            "query": "prometheus"
          },
          {
            "name": "job",
            "label": "Job",
            "query": "label_values(homelab_autoscaler_group_slots, job)",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "refresh": 2,
            "sort": 1,
            "multi": true,
            "includeAll": true
          },
          {
            "name": "group",
            "label": "Pool",
            "query": "label_values(homelab_autoscaler_group_slots{job=~\"$job\"}, group)",
            "allValue": ".*",
            "type": "query",
            "datasource": {
              "type": "prometheus",
              "uid": "${datasource}"
            },
            "refresh": 2,
            "sort": 1,
            "multi": true,
            "includeAll": true
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "row",
          "title": "Machines",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 0,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 2,
          "type": "stat",
          "title": "Requested",
          "description": "`homelab_autoscaler_group_claims`: Active claims that are not being deleted, by claim source: IncreaseSize, Manual, Script, PowerTest, Schedule, Adopt, ManualPowerOn, Wake, Connection, Timetable, WakeOnDemand, Maintenance, Rollout, Dependency, DeleteNodes, DecreaseTargetSize.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (group, call) (homelab_autoscaler_group_claims{job=~\"$job\",group=~\"$group\"}))",
              "legendFormat": "Requested",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value"
          },
          "gridPos": {
            "x": 0,
            "y": 1,
            "w": 4,
            "h": 4
          }
        },
        {
          "id": 3,
          "type": "stat",
          "title": "Ready",
          "description": "`homelab_autoscaler_group_slots`: Slots of a pool in each phase.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (group, phase) (homelab_autoscaler_group_slots{job=~\"$job\",group=~\"$group\",phase=~\"ready\"}))",
              "legendFormat": "Ready",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value"
          },
          "gridPos": {
            "x": 4,
            "y": 1,
            "w": 4,
            "h": 4
          }
        },
        {
          "id": 4,
          "type": "stat",
          "title": "Starting or stopping",
          "description": "`homelab_autoscaler_group_slots`: Slots of a pool in each phase.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (group, phase) (homelab_autoscaler_group_slots{job=~\"$job\",group=~\"$group\",phase=~\"pending|booting|draining\"}))",
              "legendFormat": "Starting or stopping",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value"
          },
          "gridPos": {
            "x": 8,
            "y": 1,
            "w": 4,
            "h": 4
          }
        },
        {
          "id": 5,
          "type": "stat",
          "title": "Off",
          "description": "`homelab_autoscaler_group_slots`: Slots of a pool in each phase.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (group, phase) (homelab_autoscaler_group_slots{job=~\"$job\",group=~\"$group\",phase=~\"off\"}))",
              "legendFormat": "Off",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value"
          },
          "gridPos": {
            "x": 12,
            "y": 1,
            "w": 4,
            "h": 4
          }
        },
        {
          "id": 6,
          "type": "stat",
          "title": "Reclaimed",
          "description": "`homelab_autoscaler_group_slots`: Slots of a pool in each phase.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(max by (group, phase) (homelab_autoscaler_group_slots{job=~\"$job\",group=~\"$group\",phase=~\"reclaimed\"}))",
              "legendFormat": "Reclaimed",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value"
          },
          "gridPos": {
            "x": 16,
            "y": 1,
            "w": 4,
            "h": 4
          }
        },
        {
          "id": 7,
          "type": "stat",
          "title": "With problems",
          "description": "`homelab_autoscaler_slot_condition`: 1 for each slot condition whose status is True.\n\n`homelab_autoscaler_group_slots`: Slots of a pool in each phase.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "count(max by (group, slot) (homelab_autoscaler_slot_condition{job=~\"$job\",group=~\"$group\",condition=~\"UnknownGroup|InvalidSlot|Exhausted|JobFailed|PowerUnknown|PowerFlapping|PowersOnByItself|PowerMismatch|NeedsHuman|Protected|AnnotationUnreadable|RequestDenied|WrongMachine|SharedProviderId|MaintenanceBootFailed|MaintenanceBlocked|TokenNotMounted|AgentNotReady|DrainBlocked\"})) or 0 * sum(max by (group, phase) (homelab_autoscaler_group_slots{job=~\"$job\",group=~\"$group\",phase=~\"off\"}))",
              "legendFormat": "With problems",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value"
          },
          "gridPos": {
            "x": 20,
            "y": 1,
            "w": 4,
            "h": 4
          }
        },
        {
          "id": 8,
          "type": "state-timeline",
          "title": "Phase of each machine",
          "description": "`homelab_autoscaler_slot_phase`: 1 for the current phase of a slot. Phases: off, pending, booting, ready, draining, reclaimed.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "0 * max by (group, slot) (homelab_autoscaler_slot_phase{job=~\"$job\",group=~\"$group\",phase=\"off\"}) or 1 * max by (group, slot) (homelab_autoscaler_slot_phase{job=~\"$job\",group=~\"$group\",phase=\"pending\"}) or 2 * max by (group, slot) (homelab_autoscaler_slot_phase{job=~\"$job\",group=~\"$group\",phase=\"booting\"}) or 3 * max by (group, slot) (homelab_autoscaler_slot_phase{job=~\"$job\",group=~\"$group\",phase=\"ready\"}) or 4 * max by (group, slot) (homelab_autoscaler_slot_phase{job=~\"$job\",group=~\"$group\",phase=\"draining\"}) or 5 * max by (group, slot) (homelab_autoscaler_slot_phase{job=~\"$job\",group=~\"$group\",phase=\"reclaimed\"})",
              "legendFormat": "{{ "{{" }}group}}/{{ "{{" }}slot}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "mappings": [
                {
                  "type": "value",
                  "options": {
                    "0": {
                      "text": "off",
                      "color": "#808080",
                      "index": 0
                    },
                    "1": {
                      "text": "pending",
                      "color": "yellow",
                      "index": 1
                    },
                    "2": {
                      "text": "booting",
                      "color": "blue",
                      "index": 2
                    },
                    "3": {
                      "text": "ready",
                      "color": "green",
                      "index": 3
                    },
                    "4": {
                      "text": "draining",
                      "color": "orange",
                      "index": 4
                    },
                    "5": {
                      "text": "reclaimed",
                      "color": "purple",
                      "index": 5
                    }
                  }
                }
              ]
            },
            "overrides": []
          },
          "options": {
            "mergeValues": true,
            "showValue": "auto",
            "perPage": 20
          },
          "gridPos": {
            "x": 0,
            "y": 5,
            "w": 24,
            "h": 8
          }
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Machines by power state",
          "description": "`homelab_autoscaler_slot_power_state`: 1 for the observed power state of a machine. States: On, OnNotReady, NoHeartbeat, Off, NoResponse, NoNode, Unknown.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (state) (max by (group, slot, state) (homelab_autoscaler_slot_power_state{job=~\"$job\",group=~\"$group\"}))",
              "legendFormat": "{{ "{{" }}state}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 0,
            "y": 13,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Active claims by source",
          "description": "`homelab_autoscaler_group_claims`: Active claims that are not being deleted, by claim source: IncreaseSize, Manual, Script, PowerTest, Schedule, Adopt, ManualPowerOn, Wake, Connection, Timetable, WakeOnDemand, Maintenance, Rollout, Dependency, DeleteNodes, DecreaseTargetSize.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (call) (max by (group, call) (homelab_autoscaler_group_claims{job=~\"$job\",group=~\"$group\"}))",
              "legendFormat": "{{ "{{" }}call}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 8,
            "y": 13,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Problems",
          "description": "`homelab_autoscaler_slot_condition`: 1 for each slot condition whose status is True.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (group, slot, condition) (homelab_autoscaler_slot_condition{job=~\"$job\",group=~\"$group\",condition=~\"UnknownGroup|InvalidSlot|Exhausted|JobFailed|PowerUnknown|PowerFlapping|PowersOnByItself|PowerMismatch|NeedsHuman|Protected|AnnotationUnreadable|RequestDenied|WrongMachine|SharedProviderId|MaintenanceBootFailed|MaintenanceBlocked|TokenNotMounted|AgentNotReady|DrainBlocked\"})",
              "legendFormat": "{{ "{{" }}group}}/{{ "{{" }}slot}} {{ "{{" }}condition}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 16,
            "y": 13,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 12,
          "type": "row",
          "title": "Wake on demand, UPS and maintenance",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 21,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 13,
          "type": "timeseries",
          "title": "Pending pods that no machine can take",
          "description": "`homelab_autoscaler_group_unserved_pods`: Pending pods that no machine with wake on demand can take. Several pools can count the same pod.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (group) (homelab_autoscaler_group_unserved_pods{job=~\"$job\",group=~\"$group\"})",
              "legendFormat": "{{ "{{" }}group}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 0,
            "y": 22,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 14,
          "type": "timeseries",
          "title": "Time until idle release or end of backoff",
          "description": "`homelab_autoscaler_slot_idle_release_timestamp_seconds`: When wake on demand releases a machine that is idle.\n\n`homelab_autoscaler_slot_wake_backoff_end_timestamp_seconds`: When the last backoff ends for pods that woke a machine and did not run. It can be in the past.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (group, slot) (homelab_autoscaler_slot_idle_release_timestamp_seconds{job=~\"$job\",group=~\"$group\"}) - time() > 0",
              "legendFormat": "{{ "{{" }}group}}/{{ "{{" }}slot}} idle",
              "instant": false,
              "range": true
            },
            {
              "refId": "B",
              "expr": "max by (group, slot) (homelab_autoscaler_slot_wake_backoff_end_timestamp_seconds{job=~\"$job\",group=~\"$group\"}) - time() > 0",
              "legendFormat": "{{ "{{" }}group}}/{{ "{{" }}slot}} backoff",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 8,
            "y": 22,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 15,
          "type": "bargauge",
          "title": "Top 10 by time powered off",
          "description": "`homelab_autoscaler_slot_off_since_timestamp_seconds`: Since when a machine has been off.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, time() - max by (group, slot) (homelab_autoscaler_slot_off_since_timestamp_seconds{job=~\"$job\",group=~\"$group\"}))",
              "legendFormat": "{{ "{{" }}group}}/{{ "{{" }}slot}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "displayName": "${__field.labels.group}/${__field.labels.slot}"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "orientation": "horizontal",
            "displayMode": "basic"
          },
          "gridPos": {
            "x": 16,
            "y": 22,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 16,
          "type": "timeseries",
          "title": "UPS state",
          "description": "`homelab_autoscaler_group_ups_state`: 1 for the state of a pool's UPS. States: Unknown, Mains, OnBattery, Shedding, Recovering.\n\n`homelab_autoscaler_slot_shed`: 1 for each machine with a stored request that a power cut overrules, and that counts again afterwards.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (group, state) (homelab_autoscaler_group_ups_state{job=~\"$job\",group=~\"$group\"})",
              "legendFormat": "{{ "{{" }}group}} {{ "{{" }}state}}",
              "instant": false,
              "range": true
            },
            {
              "refId": "B",
              "expr": "count by (group) (max by (group, slot) (homelab_autoscaler_slot_shed{job=~\"$job\",group=~\"$group\"}))",
              "legendFormat": "{{ "{{" }}group}} shed machines",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 0,
            "y": 30,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 17,
          "type": "timeseries",
          "title": "UPS charge",
          "description": "`homelab_autoscaler_group_ups_charge_ratio`: Last known charge of a pool's UPS, from 0 to 1.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (group) (homelab_autoscaler_group_ups_charge_ratio{job=~\"$job\",group=~\"$group\"})",
              "legendFormat": "{{ "{{" }}group}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 8,
            "y": 30,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 18,
          "type": "timeseries",
          "title": "Time until shedding or resume",
          "description": "`homelab_autoscaler_group_ups_next_change_timestamp_seconds`: On battery, when shedding begins at the latest. While recovering, when the pool resumes at the earliest.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (group) (homelab_autoscaler_group_ups_next_change_timestamp_seconds{job=~\"$job\",group=~\"$group\"}) - time() > 0",
              "legendFormat": "{{ "{{" }}group}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 16,
            "y": 30,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 19,
          "type": "row",
          "title": "Energy and cost",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 38,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 20,
          "type": "stat",
          "title": "Current power draw",
          "description": "`homelab_autoscaler_slot_power_watts`: Current power draw of a machine. It is always estimated from spec.watts, because meters are not polled.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (source) (max by (group, slot, source) (homelab_autoscaler_slot_power_watts{job=~\"$job\",group=~\"$group\"}))",
              "legendFormat": "{{ "{{" }}source}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "watt",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value_and_name"
          },
          "gridPos": {
            "x": 0,
            "y": 39,
            "w": 6,
            "h": 4
          }
        },
        {
          "id": 21,
          "type": "stat",
          "title": "Energy",
          "description": "`homelab_autoscaler_slot_energy_joules_total`: Energy used by a machine. The source is estimated (from spec.watts) or measured (read from a meter at shutdown).",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (source) (increase(homelab_autoscaler_slot_energy_joules_total{job=~\"$job\",group=~\"$group\"}[$__range])) / 3600000",
              "legendFormat": "{{ "{{" }}source}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "kwatth",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value_and_name"
          },
          "gridPos": {
            "x": 6,
            "y": 39,
            "w": 6,
            "h": 4
          }
        },
        {
          "id": 22,
          "type": "stat",
          "title": "Estimated savings compared with always on",
          "description": "`homelab_autoscaler_slot_energy_saved_joules_total`: Energy saved by powering a machine off instead of leaving it idle, estimated from spec.watts.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(increase(homelab_autoscaler_slot_energy_saved_joules_total{job=~\"$job\",group=~\"$group\"}[$__range])) / 3600000",
              "legendFormat": "Estimated savings compared with always on",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "kwatth",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              }
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value"
          },
          "gridPos": {
            "x": 12,
            "y": 39,
            "w": 6,
            "h": 4
          }
        },
        {
          "id": 23,
          "type": "stat",
          "title": "Cost",
          "description": "`homelab_autoscaler_slot_cost_total`: Cost of the energy that a machine used, at the price set for its pool.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (currency) (increase(homelab_autoscaler_slot_cost_total{job=~\"$job\",group=~\"$group\"}[$__range]))",
              "legendFormat": "{{ "{{" }}currency}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "decimals": 2
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "colorMode": "none",
            "graphMode": "none",
            "textMode": "value_and_name"
          },
          "gridPos": {
            "x": 18,
            "y": 39,
            "w": 6,
            "h": 4
          }
        },
        {
          "id": 24,
          "type": "timeseries",
          "title": "Power draw",
          "description": "`homelab_autoscaler_slot_power_watts`: Current power draw of a machine. It is always estimated from spec.watts, because meters are not polled.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (group, source) (max by (group, slot, source) (homelab_autoscaler_slot_power_watts{job=~\"$job\",group=~\"$group\"}))",
              "legendFormat": "{{ "{{" }}group}} {{ "{{" }}source}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "watt",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 0,
            "y": 43,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 25,
          "type": "bargauge",
          "title": "Top 10 by energy",
          "description": "`homelab_autoscaler_slot_energy_joules_total`: Energy used by a machine. The source is estimated (from spec.watts) or measured (read from a meter at shutdown).",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, sum by (group, slot, source) (increase(homelab_autoscaler_slot_energy_joules_total{job=~\"$job\",group=~\"$group\"}[$__range])) / 3600000 > 0)",
              "legendFormat": "{{ "{{" }}group}}/{{ "{{" }}slot}} {{ "{{" }}source}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "kwatth",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "displayName": "${__field.labels.group}/${__field.labels.slot} ${__field.labels.source}"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "orientation": "horizontal",
            "displayMode": "basic"
          },
          "gridPos": {
            "x": 8,
            "y": 43,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 26,
          "type": "bargauge",
          "title": "Top 10 by time powered on",
          "description": "`homelab_autoscaler_slot_on_seconds_total`: Time for which a machine was powered on.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "topk(10, sum by (group, slot) (increase(homelab_autoscaler_slot_on_seconds_total{job=~\"$job\",group=~\"$group\"}[$__range])))",
              "legendFormat": "{{ "{{" }}group}}/{{ "{{" }}slot}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "displayName": "${__field.labels.group}/${__field.labels.slot}"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "orientation": "horizontal",
            "displayMode": "basic"
          },
          "gridPos": {
            "x": 16,
            "y": 43,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 27,
          "type": "row",
          "title": "Boots and shutdowns",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 51,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 28,
          "type": "bargauge",
          "title": "Boots",
          "description": "`homelab_autoscaler_boot_attempts_total`: Finished boots, by result: ready, failed, or interrupted (for example, the claim was deleted).",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (result) (increase(homelab_autoscaler_boot_attempts_total{job=~\"$job\",group=~\"$group\"}[$__range])) > 0",
              "legendFormat": "{{ "{{" }}result}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "decimals": 0,
              "displayName": "${__field.labels.result}"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "orientation": "horizontal",
            "displayMode": "basic"
          },
          "gridPos": {
            "x": 0,
            "y": 52,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 29,
          "type": "bargauge",
          "title": "Drains",
          "description": "`homelab_autoscaler_drains_total`: Finished drains before a shutdown, by result: cleared, timeout, or aborted (the machine stays on).",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (result) (increase(homelab_autoscaler_drains_total{job=~\"$job\",group=~\"$group\"}[$__range])) > 0",
              "legendFormat": "{{ "{{" }}result}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "decimals": 0,
              "displayName": "${__field.labels.result}"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "orientation": "horizontal",
            "displayMode": "basic"
          },
          "gridPos": {
            "x": 6,
            "y": 52,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 30,
          "type": "bargauge",
          "title": "Power Jobs",
          "description": "`homelab_autoscaler_jobs_ended_total`: Finished Jobs (probe, reclaim, shutdown, startup), by result: succeeded, failed, timeout, cancelled (never started) or deleted (while running).",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (operation, result) (increase(homelab_autoscaler_jobs_ended_total{job=~\"$job\",group=~\"$group\"}[$__range])) > 0",
              "legendFormat": "{{ "{{" }}operation}} {{ "{{" }}result}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "decimals": 0,
              "displayName": "${__field.labels.operation} ${__field.labels.result}"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "orientation": "horizontal",
            "displayMode": "basic"
          },
          "gridPos": {
            "x": 12,
            "y": 52,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 31,
          "type": "bargauge",
          "title": "Finished claims",
          "description": "`homelab_autoscaler_claims_ended_total`: Finished claims, by phase (completed or failed) and reason.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (reason) (increase(homelab_autoscaler_claims_ended_total{job=~\"$job\",group=~\"$group\"}[$__range])) > 0",
              "legendFormat": "{{ "{{" }}reason}}",
              "instant": true,
              "range": false
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "decimals": 0,
              "displayName": "${__field.labels.reason}"
            },
            "overrides": []
          },
          "options": {
            "reduceOptions": {
              "calcs": [
                "lastNotNull"
              ],
              "values": false
            },
            "orientation": "horizontal",
            "displayMode": "basic"
          },
          "gridPos": {
            "x": 18,
            "y": 52,
            "w": 6,
            "h": 8
          }
        },
        {
          "id": 32,
          "type": "timeseries",
          "title": "Boot duration",
          "description": "`homelab_autoscaler_boot_duration_seconds`: Time from unsuspending the startup Job until the machine is ready.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (group, le) (increase(homelab_autoscaler_boot_duration_seconds_bucket{job=~\"$job\",group=~\"$group\"}[1h])))",
              "legendFormat": "{{ "{{" }}group}} median",
              "instant": false,
              "range": true
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.95, sum by (group, le) (increase(homelab_autoscaler_boot_duration_seconds_bucket{job=~\"$job\",group=~\"$group\"}[1h])))",
              "legendFormat": "{{ "{{" }}group}} 95th percentile",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 0,
            "y": 60,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 33,
          "type": "timeseries",
          "title": "Drain duration",
          "description": "`homelab_autoscaler_drain_duration_seconds`: Time from cordoning a node until its pods are gone or the drain times out.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "histogram_quantile(0.5, sum by (group, le) (increase(homelab_autoscaler_drain_duration_seconds_bucket{job=~\"$job\",group=~\"$group\"}[1h])))",
              "legendFormat": "{{ "{{" }}group}} median",
              "instant": false,
              "range": true
            },
            {
              "refId": "B",
              "expr": "histogram_quantile(0.95, sum by (group, le) (increase(homelab_autoscaler_drain_duration_seconds_bucket{job=~\"$job\",group=~\"$group\"}[1h])))",
              "legendFormat": "{{ "{{" }}group}} 95th percentile",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 8,
            "y": 60,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 34,
          "type": "timeseries",
          "title": "Most consecutive attempts per machine",
          "description": "`homelab_autoscaler_slot_failed_boot_attempts`: Consecutive failed boots of a machine. Reset to 0 when the machine becomes ready.\n\n`homelab_autoscaler_slot_shutdown_attempts`: Attempts made in the current shutdown of a machine. 0 unless the slot is in the draining phase.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (group) (homelab_autoscaler_slot_failed_boot_attempts{job=~\"$job\",group=~\"$group\"})",
              "legendFormat": "{{ "{{" }}group}} failed boots",
              "instant": false,
              "range": true
            },
            {
              "refId": "B",
              "expr": "max by (group) (homelab_autoscaler_slot_shutdown_attempts{job=~\"$job\",group=~\"$group\"})",
              "legendFormat": "{{ "{{" }}group}} shutdowns",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 16,
            "y": 60,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 35,
          "type": "row",
          "title": "Operator",
          "collapsed": false,
          "panels": [],
          "gridPos": {
            "x": 0,
            "y": 68,
            "w": 24,
            "h": 1
          }
        },
        {
          "id": 36,
          "type": "timeseries",
          "title": "Leader",
          "description": "`leader_election_master_status`: 1 if this process is the leader, otherwise 0.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (instance) (leader_election_master_status{job=~\"$job\"})",
              "legendFormat": "{{ "{{" }}instance}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 0,
            "y": 69,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 37,
          "type": "timeseries",
          "title": "Reconciles",
          "description": "`controller_runtime_reconcile_total`: Reconciles by result.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (result) (rate(controller_runtime_reconcile_total{job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}result}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 8,
            "y": 69,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 38,
          "type": "timeseries",
          "title": "Work queue depth",
          "description": "`workqueue_depth`: Number of keys that are ready to be processed.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (controller) (workqueue_depth{job=~\"$job\"})",
              "legendFormat": "{{ "{{" }}controller}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "none",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 16,
            "y": 69,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 39,
          "type": "timeseries",
          "title": "Calls from Cluster Autoscaler",
          "description": "`homelab_autoscaler_provider_calls_total`: gRPC calls from Cluster Autoscaler, by method and status code.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (code) (rate(homelab_autoscaler_provider_calls_total{job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}code}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 0,
            "y": 77,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 40,
          "type": "timeseries",
          "title": "API server requests",
          "description": "`rest_client_requests_total`: Requests to the API server.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (code) (rate(rest_client_requests_total{job=~\"$job\"}[$__rate_interval]))",
              "legendFormat": "{{ "{{" }}code}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 8,
            "y": 77,
            "w": 8,
            "h": 8
          }
        },
        {
          "id": 41,
          "type": "timeseries",
          "title": "Time since the last watch update",
          "description": "`informer_silence_seconds`: Seconds since the informer last received data from the API server.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (instance) (informer_silence_seconds{job=~\"$job\"})",
              "legendFormat": "{{ "{{" }}instance}}",
              "instant": false,
              "range": true
            }
          ],
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0,
              "color": {
                "mode": "palette-classic"
              },
              "custom": {
                "lineInterpolation": "stepAfter",
                "fillOpacity": 10
              }
            },
            "overrides": []
          },
          "options": {
            "tooltip": {
              "mode": "multi"
            }
          },
          "gridPos": {
            "x": 16,
            "y": 77,
            "w": 8,
            "h": 8
          }
        }
      ]
    }
{{- end }}
