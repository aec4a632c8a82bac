# Grafana loads the boards from where the Debian package puts them. Compose mounts deploy/grafana there.
apiVersion: 1
providers:
  - name: ledgermq
    folder: LedgerMQ
    type: file
    options: {path: /usr/share/ledgermq/grafana}
