# Three Weir nodes, Prometheus, Alertmanager and Grafana on one machine; see docs/operation/docker.md.
#
# Once, make the cluster key that all nodes share, and the access token of their callers:
#
#   openssl genrsa 2048 > deploy/secret.key
#   openssl rand -hex 32 > deploy/data.token
#
# Then start everything, ask a node, and look at http://127.0.0.1:3000:
#
#   docker compose up --build --detach
#   curl -i -H "Weir-Token: $(cat deploy/data.token)" 'http://127.0.0.1:8081/v1/gate?rule=login&key=ada'

x-guarded: &guarded
  restart: unless-stopped
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

x-weir-environment: &weir-environment
  WEIR_PEER_LISTEN: 0.0.0.0:4001
  WEIR_SECRET_FILE: /run/secrets/cluster-key
  WEIR_DATA_TOKEN_FILE: /run/secrets/data-token
  # A node ignores itself among the seeds, so the list is the same for all.
  WEIR_SEEDS: weir-1:4001,weir-2:4001,weir-3:4001
  WEIR_RULES: /etc/weir/rules.yaml
  # Tables of the two demonstration rules: 500,000 keys · 2 · 132 bytes = 132 MB of the memory below.
  WEIR_KEYS_MAX: "500000"

# The folder, because a mount of the file would keep the old rules when an editor replaces it.
x-rules: &rules ./deploy:/etc/weir:ro

x-weir: &weir
  <<: *guarded
  image: weir:local
  mem_limit: 512m
  pids_limit: 128
  # A node transfers its keys and ends by itself within 20 s.
  stop_grace_period: 25s
  secrets: [cluster-key, data-token]

services:
  # The service names are the nodes' names in DNS: they stay when an address changes.
  weir-1:
    <<: *weir
    build: { context: ., dockerfile: deploy/Dockerfile }
    environment: { <<: *weir-environment, WEIR_NAME: weir-1, WEIR_ADVERTISE: "weir-1:4001" }
    ports: ["127.0.0.1:8081:8080"]
    volumes: ["weir-1:/var/lib/weir", *rules]

  weir-2:
    <<: *weir
    environment: { <<: *weir-environment, WEIR_NAME: weir-2, WEIR_ADVERTISE: "weir-2:4001" }
    ports: ["127.0.0.1:8082:8080"]
    volumes: ["weir-2:/var/lib/weir", *rules]

  weir-3:
    <<: *weir
    environment: { <<: *weir-environment, WEIR_NAME: weir-3, WEIR_ADVERTISE: "weir-3:4001" }
    ports: ["127.0.0.1:8083:8080"]
    volumes: ["weir-3:/var/lib/weir", *rules]

  prometheus:
    <<: *guarded
    image: prom/prometheus:v3.5.0
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --storage.tsdb.retention.time=7d
      # For links in alerts.
      - --web.external-url=http://127.0.0.1:9090
    mem_limit: 512m
    ports: ["127.0.0.1:9090:9090"]
    volumes:
      - ./deploy/prometheus:/etc/prometheus:ro
      - prometheus:/prometheus

  alertmanager:
    <<: *guarded
    image: prom/alertmanager:v0.28.1
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --web.external-url=http://127.0.0.1:9093
    mem_limit: 128m
    ports: ["127.0.0.1:9093:9093"]
    volumes:
      - ./deploy/prometheus:/etc/alertmanager:ro
      - alertmanager:/alertmanager

  grafana:
    <<: *guarded
    image: grafana/grafana:12.1.1
    environment:
      # Every user of this machine can read. Login is disabled, so there is no password to change.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_BASIC_ENABLED: "false"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/dashboards/weir.json
      # No requests to other hosts.
      GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_NEWS_NEWS_FEED_ENABLED: "false"
      GF_PLUGINS_PREINSTALL_DISABLED: "true"
      GF_PLUGINS_PUBLIC_KEY_RETRIEVAL_DISABLED: "true"
    mem_limit: 512m
    ports: ["127.0.0.1:3000:3000"]
    tmpfs: [/tmp]
    volumes:
      - ./deploy/grafana/provisioning/datasources:/etc/grafana/provisioning/datasources:ro
      - ./deploy/grafana/provisioning/dashboards:/etc/grafana/provisioning/dashboards:ro
      - ./deploy/grafana/dashboards:/etc/grafana/dashboards:ro
      - grafana:/var/lib/grafana

secrets:
  cluster-key:
    file: ./deploy/secret.key
  data-token:
    file: ./deploy/data.token

# Each node's identity in its own volume: a node that comes back takes its old place on the ring.
volumes:
  weir-1:
  weir-2:
  weir-3:
  prometheus:
  alertmanager:
  grafana:
