# All settings of the chart, explained in docs/operation/kubernetes.md.

# Choose `sidecar` if you can: docs/start/is-weir-for-me.md#which-way-to-run-it
# sidecar:   a node in each pod of an application. `helm get notes` shows what to add to the pod. A chart
#            that depends on this one can `include "weir.sidecar" .`, as deploy/sidecar does. Needs Kubernetes 1.29
# cluster:   a few separate nodes for all applications (StatefulSet). It is the default because it needs
#            no change to your pods. `helm test` asks the Service for a node that is ready
# daemonset: a node on each machine, which answers the applications there
mode: cluster

# Your cluster must be able to pull it. It can also be one text, such as `image: weir:local`.
image:
  repository: weir
  tag: local
  digest: ""
  pullPolicy: ""

# Only in mode `cluster`. With autoscaling, a manifest of `helm template` keeps this field, because Kubernetes
# stops all pods but one if it disappears. So each `kubectl apply` returns to this number. To leave it to the
# autoscaler, set null, and run `kubectl apply set-last-applied --filename manifest.yaml` once before the next apply.
replicas: 3

# A rules file, as text (--set-file rules=rules.yaml) or as YAML. By default two rules to try Weir.
# Text reaches the nodes as it is. YAML passes through Helm, which merges the `rules` of several files of values,
# sorts them, and reads `no` as false and the tier `2026.10` as 2026.1 unless they have quotes.
# A change reaches the nodes within a minute or two, and they apply it while they run.
# rules:
#   version: 1
#   rules: [{ name: per-user, limits: [{ rate: 100/m }], overshoot: 25% }]

# A Job runs `weir rules check` before each installation and upgrade, which fails if the rules are invalid.
# `kubectl logs job/NAME` shows the errors again.
checkRules: true

# The Secret with `secret.key`, which `weir keygen` makes. Default: the name of the release and
# `-cluster-key`, such as `weir-cluster-key`. The chart never writes it. Change the cluster key with
# `weir keyring`: running nodes apply that.
# Separate nodes also need `data.token` there: the access token that applications, proxies, gateways and Redis
# clients send. Sidecars need none, and neither do nodes with `tls.requireClientCertificate`.
secretName: ""

# Separate nodes demand no access token: each pod that reaches them can use up, refund and read any key.
# For gateways that cannot send one, such as Contour and kgateway.
openAccess: false

# Addresses and networks of the proxies before the one that asks Weir, such as a load balancer or a CDN.
trustedProxies: []

# For the ports of clients and gateways. Nodes always encrypt what they send to each other.
tls:
  # A Secret with `tls.crt` and `tls.key`. Applications then ask https://. Nodes apply a renewed certificate
  # while they run.
  secretName: ""
  # Clients need a certificate that `ca.crt` of this Secret has signed. `helm test` presents the certificate of
  # the nodes, so it must be valid for clients, too. Give Prometheus its certificate in `monitoring.tlsConfig`.
  requireClientCertificate: false

# Other options of each node, by their variables: docs/reference/options.md. Instead of a value, a
# variable can have `{ valueFrom: … }`, as in a pod.
env:
  # Kubernetes still sends requests for some seconds after a pod was asked to end. Sidecars ignore it.
  WEIR_DRAIN_MS: 10000
  # 500,000 keys · 2 rules · 132 bytes = 132 MB of the memory in `resources`.
  # If pods are replaced, a key of a daily or monthly limit counts up to three times.
  WEIR_KEYS_MAX: 500000
  # Each key has a copy in a second zone, and by default each machine is a zone. If your pods have the zone of
  # your cloud as a label, use it:
  # WEIR_ZONE: { valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
# Not for TLS and WEIR_DRAIN_MS: the probes and the time to end follow `tls` and `env`.
# Not for WEIR_ZONE either: it is the name of the machine, unless `env` sets it.
envFrom: []

# More files for the nodes, such as access tokens, as in a pod. The mounts are the node's.
volumes: []
volumeMounts: []

# Port 6380, for Redis clients (docs/applications/redis.md). A rule must have `limits_from_request: true`.
redis:
  enabled: false
  # A Secret with `redis.token`: passwords of Redis clients, in place of `data.token`.
  tokenSecretName: ""

# Port 8081, for Envoy and its gateways (docs/applications/envoy.md). Only these namespaces reach it.
rls:
  enabled: false
  namespaces: [istio-system, envoy-gateway-system, kgateway-system, projectcontour]

# For sidecars, the policy applies to your application's pods: docs/operation/kubernetes.md#network-policies
networkPolicy:
  enabled: true
  # They reach the ports for clients, as the release's own namespace does. Add those of your applications,
  # proxies and Prometheus. Of a sidecar they reach only the metrics, and only with `monitoring.serviceMonitor`.
  namespaces: [monitoring, ingress-nginx, traefik]

sidecar:
  # The application starts after so many seconds at the latest, whatever is wrong with Weir. Until the node has
  # joined, it limits alone, or lets `onFailure` decide if it has no valid rules. Default: the application
  # starts only when the node has joined. A Secret or ConfigMap that `env` or `envFrom` names must still exist.
  # waitSeconds: 30
  # The network policy opens these ports of the application to everybody, and closes all others of its pods.
  # Write [] if a policy of your own opens them.
  # applicationPorts: [3000]
  # Where the node answers the application, if 8080 is in use. It also takes 4001 for other nodes, and 9090 for
  # its admin listener. At the pod's address, this port serves probes and metrics. To move those, set
  # `env.WEIR_RLS_METRICS`, such as ":4002". With `none`, or with client certificates, probes start a
  # process instead, which slows down a start with little processor time.
  port: 8080

# For the Prometheus Operator, and for Grafana with a sidecar that finds dashboards.
monitoring:
  serviceMonitor: false
  alerts: false
  dashboard: false
  # Labels by which your Prometheus selects monitors and alerts, such as `release: prometheus`.
  labels: {}
  # The uid of Prometheus among the data sources of Grafana.
  dataSource: prometheus
  # An alert fires if fewer nodes run. 0: the pods that the StatefulSet or DaemonSet wants, according to
  # kube-state-metrics. Without that, `replicas` or `autoscaling.minReplicas` in mode `cluster`, and otherwise 1.
  expectedNodes: 0
  # How Prometheus verifies nodes with TLS, as in a ServiceMonitor. Default: by `ca.crt` of `tls.secretName`.
  tlsConfig: {}

# Only in mode `cluster`. Scaling never changes limits: keys move to other nodes with their counts.
autoscaling:
  enabled: false
  minReplicas: 3
  maxReplicas: 9
  # Mean processor time of a node. It uses at most one core, and answers quickly up to half of it.
  cpu: 500m
  # With the address of Prometheus, KEDA also counts checks. Without, Kubernetes scales by `cpu`.
  prometheus: ""
  checksPerSecond: 2500

# Only in mode `cluster`: the identity of a node, and what slow limits have used. It cannot be changed
# later.
persistence:
  size: 64Mi
  storageClass: ""

# Sidecars and the DaemonSet lose all counts when all pods stop, as in a scale to zero. So if a limit lasts a day
# or longer, they need `backups.enabled`, or this.
acceptQuotaLoss: false

# A CronJob saves the counts of slow limits and the limits that were set at run time. A small Deployment restores
# them when nodes start after all had stopped: docs/operation/backups.md. Watch for failed Jobs, for example
# with `kube_cronjob_status_last_successful_time` of kube-state-metrics.
backups:
  enabled: false
  # The usage since the last backup is lost with the pods.
  schedule: "17 * * * *"
  # Files to keep. The last one of a lost cluster stays, too, until it is restored.
  keep: 48
  # Your PersistentVolumeClaim for the files, which outlasts the release. A file needs about 15 bytes for each key.
  claimName: ""
  # A Secret with `admin.token`. Nodes open their admin listener to the Jobs, which send the first access token
  # of the file. It must not be read-only. Without `tls.secretName`, the access token and the backup
  # travel unencrypted.
  tokenSecretName: ""

# A sidecar with few checks and keys needs less, as in deploy/sidecar: docs/operation/overload.md#sizing.
resources:
  requests: { cpu: 250m, memory: 512Mi }
  limits: { memory: 512Mi }

# Other fields of the pods, such as nodeSelector, tolerations and imagePullSecrets. In mode `cluster`, pods
# prefer different machines and zones, unless you set `affinity.podAntiAffinity`.
pod: {}

# OpenShift chooses the user and the group: set `fsGroup` and `runAsUser` to null.
podSecurityContext:
  # The data directory belongs to this group.
  fsGroup: 1000
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
  seccompProfile: { type: RuntimeDefault }

# Fields that replace those of the chart's probes, such as `periodSeconds: 2`.
startupProbe: {}
livenessProbe: {}
readinessProbe: {}

# Only in mode `cluster`. `minAvailable` replaces `maxUnavailable`.
podDisruptionBudget:
  enabled: true
  maxUnavailable: 1

# For all objects and pods; for the pods of nodes; for the Service that applications ask.
commonLabels: {}
commonAnnotations: {}
podLabels: {}
podAnnotations: {}
service:
  annotations: {}

# Instead of the name of the release, for all objects.
fullnameOverride: ""
