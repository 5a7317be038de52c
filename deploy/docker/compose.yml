# Two Prometheus servers, three nodes, and a mail catcher:
#   docker compose -f deploy/docker/compose.yml up --build
# Mails: http://localhost:8025 · nodes: http://localhost:9093, :9193, :9293 · Prometheus: http://localhost:9090, :9190
# Then stop things: `docker compose -f deploy/docker/compose.yml stop prometheus-a`, `… kill alertmanager-1`.
# Nothing here has a login, so the ports are published on loopback only.
name: carillon

x-node: &node
  image: carillon:v0.35.1-carillon.0.11.0
  healthcheck:
    test: ["CMD", "wget", "-q", "--spider", "http://localhost:9093/-/healthy"]
    interval: 5s
    timeout: 3s
    retries: 10
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 40s
  restart: unless-stopped

x-prometheus: &prometheus
  image: docker.io/prom/prometheus:v3.5.0
  restart: unless-stopped

services:
  alertmanager-1:
    <<: *node
    hostname: alertmanager-1
    # Only one node builds the image: builds of one tag collide when they run side by side.
    build:
      context: ../..
      dockerfile: deploy/docker/Dockerfile
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --web.external-url=http://localhost:9093
      - --cluster.peer=alertmanager-1:9094
      - --cluster.peer=alertmanager-2:9094
      - --cluster.peer=alertmanager-3:9094
    ports: ["127.0.0.1:9093:9093"]
    volumes:
      - ./alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro
      - alertmanager-1:/alertmanager

  alertmanager-2:
    <<: *node
    hostname: alertmanager-2
    pull_policy: never
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --web.external-url=http://localhost:9193
      - --cluster.peer=alertmanager-1:9094
      - --cluster.peer=alertmanager-2:9094
      - --cluster.peer=alertmanager-3:9094
    ports: ["127.0.0.1:9193:9093"]
    volumes:
      - ./alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro
      - alertmanager-2:/alertmanager

  alertmanager-3:
    <<: *node
    hostname: alertmanager-3
    pull_policy: never
    command:
      - --config.file=/etc/alertmanager/alertmanager.yml
      - --storage.path=/alertmanager
      - --web.external-url=http://localhost:9293
      - --cluster.peer=alertmanager-1:9094
      - --cluster.peer=alertmanager-2:9094
      - --cluster.peer=alertmanager-3:9094
    ports: ["127.0.0.1:9293:9093"]
    volumes:
      - ./alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro
      - alertmanager-3:/alertmanager

  prometheus-a:
    <<: *prometheus
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --web.enable-lifecycle
      - --web.external-url=http://localhost:9090
    ports: ["127.0.0.1:9090:9090"]
    volumes: &prometheus-files
      - ./prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./rules.yml:/etc/prometheus/rules.yml:ro
      - ../monitoring/alerts.yml:/etc/prometheus/carillon-alerts.yml:ro

  prometheus-b:
    <<: *prometheus
    command:
      - --config.file=/etc/prometheus/prometheus.yml
      - --storage.tsdb.path=/prometheus
      - --web.enable-lifecycle
      - --web.external-url=http://localhost:9190
    ports: ["127.0.0.1:9190:9090"]
    volumes: *prometheus-files

  mail:
    image: docker.io/axllent/mailpit:v1.27
    ports: ["127.0.0.1:8025:8025"]
    restart: unless-stopped

volumes:
  alertmanager-1:
  alertmanager-2:
  alertmanager-3:
