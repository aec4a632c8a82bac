# What the clusters in the other files are made of.
services:
  program:
    image: ledgermq
    pull_policy: never
    restart: unless-stopped
    environment: {NAMESRV_ADDR: "namesrv:9876"}

  # Unless a released one is loaded, it builds the image, which the brokers use as well.
  # Clients outside ask at port 9876 of ADDRESS. That is port 9877 here, and who
  # asks there is told the brokers' addresses outside (docs/internals/design/network.md).
  namesrv:
    extends: {service: program}
    build:
      context: ../..
      dockerfile: deploy/compose/Dockerfile
      args: {BASE: "${BASE:-debian:12-slim}", COMMIT: null}
    command: mqnamesrv -D httpPort=5557 -D listeners=outside-0.0.0.0:9877
    ports: ["${ADDRESS:-127.0.0.1}:9876:9877"]

  # The address of a group, which outlives its leader (docs/operate/group-address.md). PREFIX stands before n0, n1 and n2 in the replicas' names.
  balancer:
    restart: unless-stopped
    build:
      context: .
      dockerfile: balancer.Dockerfile
      args: {BASE: "${BASE:-debian:12-slim}"}
    environment: {PREFIX: ""}
