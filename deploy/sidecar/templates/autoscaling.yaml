apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ .Release.Name }}
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: {{ .Release.Name }} }
  minReplicas: {{ .Values.minReplicas }}
  maxReplicas: {{ .Values.maxReplicas }}
  # By default all spare pods end at once. On full machines, their hand-overs would delay checks.
  behavior:
    scaleDown:
      policies: [{ type: Percent, value: 10, periodSeconds: 15 }]
  metrics:
    # The type `Resource` would add the sidecar's request and usage to those of the application.
    - type: ContainerResource
      containerResource:
        container: application
        name: cpu
        target: { type: Utilization, averageUtilization: 70 }
---
# Counts are lost if all pods stop, so machines are drained step by step.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 10%
  selector:
    matchLabels: { app: {{ .Release.Name }} }
