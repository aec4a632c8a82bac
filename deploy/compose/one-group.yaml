# A nameserver and one group of three brokers behind a load balancer. SETTINGS: more settings for all three, "-D key=value -D key=value".
x-broker: &broker
  extends: {file: parts.yaml, service: program}
  depends_on: [namesrv]
  entrypoint: mqbroker -D exitWhenRemoved=false -D brokerName=RaftNode00 -D "dLegerPeers=n0-n0:40911;n1-n1:40911;n2-n2:40911"
    -D grpcServerPort=8081
    -D proxyProtocolTrustedAddresses=${SUBNET:-10.213.91}.10
    -D groupAddress=balancer:10911 -D groupAddressMode=external -D groupAdvertisedListeners=outside-${ADDRESS:-127.0.0.1}:30905 ${SETTINGS:-}

services:
  namesrv:
    extends: {file: parts.yaml, service: namesrv}

  balancer:
    extends: {file: parts.yaml, service: balancer}
    networks: {default: {ipv4_address: "${SUBNET:-10.213.91}.10"}}
    ports: ["${ADDRESS:-127.0.0.1}:30905:10911"]

  n0:
    <<: *broker
    command: -D dLegerSelfId=n0 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:30911
    ports: ["${ADDRESS:-127.0.0.1}:30911:10911", "${ADDRESS:-127.0.0.1}:8081:8081"]
    volumes: ["n0:/var/lib/ledgermq"]

  n1:
    <<: *broker
    command: -D dLegerSelfId=n1 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:30921
    ports: ["${ADDRESS:-127.0.0.1}:30921:10911", "${ADDRESS:-127.0.0.1}:8091:8081"]
    volumes: ["n1:/var/lib/ledgermq"]

  n2:
    <<: *broker
    command: -D dLegerSelfId=n2 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:30931
    ports: ["${ADDRESS:-127.0.0.1}:30931:10911", "${ADDRESS:-127.0.0.1}:8101:8081"]
    volumes: ["n2:/var/lib/ledgermq"]

volumes: {n0: , n1: , n2: }

# Brokers believe the PROXY protocol only from the balancer, which therefore has a fixed address. Docker hands out the upper half.
networks:
  default:
    ipam:
      config: [{subnet: "${SUBNET:-10.213.91}.0/24", ip_range: "${SUBNET:-10.213.91}.128/25"}]
