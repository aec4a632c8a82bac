# Prometheus for the cluster of deploy/compose/one-group.yaml. For another one, name all its replicas under `targets`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  external_labels:
    console: http://127.0.0.1:8082 # mqconsole, as those who read an alert reach it

rule_files:
  - ledgermq.rules.yml
  - exporter.rules.yml # only for boards that were made for rocketmq-exporter

# For a cluster that enforces TLS, give each job `scheme: https` and `tls_config: {ca_file: ca.pem}` (docs/security/tls.md).
scrape_configs:
  - job_name: ledgermq # the alert ReplicaDown knows the replicas by this name
    static_configs: &replicas
      - targets: ["n0:5557", "n1:5557", "n2:5557"]

  - job_name: ledgermq-topics
    metrics_path: /metrics/topics
    scrape_interval: 1m
    static_configs: *replicas

  - job_name: ledgermq-namesrv
    static_configs:
      - targets: ["namesrv:5557"]
