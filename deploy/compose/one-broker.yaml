# A nameserver and a single broker: for a first look, and for tests of programs.
services:
  namesrv:
    extends: {file: parts.yaml, service: namesrv}

  broker:
    extends: {file: parts.yaml, service: program}
    depends_on: [namesrv]
    command: mqbroker -D brokerName=broker-a -D grpcServerPort=8081 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:10911
    ports: ["${ADDRESS:-127.0.0.1}:10911:10911", "${ADDRESS:-127.0.0.1}:8081:8081"]
    volumes: ["broker:/var/lib/ledgermq"]

volumes:
  broker:
