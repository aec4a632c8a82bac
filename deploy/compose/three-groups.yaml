# A nameserver and three groups of three brokers. Each group is led by another node, as on three machines with a broker of each
# group: g0-n2 is the broker of group 0 on node 2.
x-group0: &group0
  extends: {file: parts.yaml, service: program}
  depends_on: [namesrv]
  entrypoint: mqbroker -D exitWhenRemoved=false -D brokerName=RaftNode00 -D "dLegerPeers=n0-g0-n0:40911;n1-g0-n1:40911;n2-g0-n2:40911" -D preferredLeaderId=n0
    -D grpcServerPort=8081
    -D proxyProtocolTrustedAddresses=${SUBNET:-10.213.91}.10
    -D groupAddress=g0-balancer:10911 -D groupAddressMode=external -D groupAdvertisedListeners=outside-${ADDRESS:-127.0.0.1}:30905
x-group1: &group1
  extends: {file: parts.yaml, service: program}
  depends_on: [namesrv]
  entrypoint: mqbroker -D exitWhenRemoved=false -D brokerName=RaftNode01 -D "dLegerPeers=n0-g1-n0:40911;n1-g1-n1:40911;n2-g1-n2:40911" -D preferredLeaderId=n1
    -D grpcServerPort=8081
    -D proxyProtocolTrustedAddresses=${SUBNET:-10.213.91}.11
    -D groupAddress=g1-balancer:10911 -D groupAddressMode=external -D groupAdvertisedListeners=outside-${ADDRESS:-127.0.0.1}:31005
x-group2: &group2
  extends: {file: parts.yaml, service: program}
  depends_on: [namesrv]
  entrypoint: mqbroker -D exitWhenRemoved=false -D brokerName=RaftNode02 -D "dLegerPeers=n0-g2-n0:40911;n1-g2-n1:40911;n2-g2-n2:40911" -D preferredLeaderId=n2
    -D grpcServerPort=8081
    -D proxyProtocolTrustedAddresses=${SUBNET:-10.213.91}.12
    -D groupAddress=g2-balancer:10911 -D groupAddressMode=external -D groupAdvertisedListeners=outside-${ADDRESS:-127.0.0.1}:31105

services:
  namesrv:
    extends: {file: parts.yaml, service: namesrv}

  g0-balancer:
    extends: {file: parts.yaml, service: balancer}
    environment: {PREFIX: g0-}
    networks: {default: {ipv4_address: "${SUBNET:-10.213.91}.10"}}
    ports: ["${ADDRESS:-127.0.0.1}:30905:10911"]

  g0-n0:
    <<: *group0
    command: -D dLegerSelfId=n0 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:30911 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8081
    ports: ["${ADDRESS:-127.0.0.1}:30911:10911", "${ADDRESS:-127.0.0.1}:8081:8081"]
    volumes: ["g0-n0:/var/lib/ledgermq"]

  g0-n1:
    <<: *group0
    command: -D dLegerSelfId=n1 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:30921 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8091
    ports: ["${ADDRESS:-127.0.0.1}:30921:10911", "${ADDRESS:-127.0.0.1}:8091:8081"]
    volumes: ["g0-n1:/var/lib/ledgermq"]

  g0-n2:
    <<: *group0
    command: -D dLegerSelfId=n2 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:30931 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8101
    ports: ["${ADDRESS:-127.0.0.1}:30931:10911", "${ADDRESS:-127.0.0.1}:8101:8081"]
    volumes: ["g0-n2:/var/lib/ledgermq"]

  g1-balancer:
    extends: {file: parts.yaml, service: balancer}
    environment: {PREFIX: g1-}
    networks: {default: {ipv4_address: "${SUBNET:-10.213.91}.11"}}
    ports: ["${ADDRESS:-127.0.0.1}:31005:10911"]

  g1-n0:
    <<: *group1
    command: -D dLegerSelfId=n0 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:31011 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8181
    ports: ["${ADDRESS:-127.0.0.1}:31011:10911", "${ADDRESS:-127.0.0.1}:8181:8081"]
    volumes: ["g1-n0:/var/lib/ledgermq"]

  g1-n1:
    <<: *group1
    command: -D dLegerSelfId=n1 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:31021 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8191
    ports: ["${ADDRESS:-127.0.0.1}:31021:10911", "${ADDRESS:-127.0.0.1}:8191:8081"]
    volumes: ["g1-n1:/var/lib/ledgermq"]

  g1-n2:
    <<: *group1
    command: -D dLegerSelfId=n2 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:31031 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8201
    ports: ["${ADDRESS:-127.0.0.1}:31031:10911", "${ADDRESS:-127.0.0.1}:8201:8081"]
    volumes: ["g1-n2:/var/lib/ledgermq"]

  g2-balancer:
    extends: {file: parts.yaml, service: balancer}
    environment: {PREFIX: g2-}
    networks: {default: {ipv4_address: "${SUBNET:-10.213.91}.12"}}
    ports: ["${ADDRESS:-127.0.0.1}:31105:10911"]

  g2-n0:
    <<: *group2
    command: -D dLegerSelfId=n0 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:31111 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8281
    ports: ["${ADDRESS:-127.0.0.1}:31111:10911", "${ADDRESS:-127.0.0.1}:8281:8081"]
    volumes: ["g2-n0:/var/lib/ledgermq"]

  g2-n1:
    <<: *group2
    command: -D dLegerSelfId=n1 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:31121 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8291
    ports: ["${ADDRESS:-127.0.0.1}:31121:10911", "${ADDRESS:-127.0.0.1}:8291:8081"]
    volumes: ["g2-n1:/var/lib/ledgermq"]

  g2-n2:
    <<: *group2
    command: -D dLegerSelfId=n2 -D advertisedListeners=outside-${ADDRESS:-127.0.0.1}:31131 -D grpcAdvertisedAddress=${ADDRESS:-127.0.0.1}:8301
    ports: ["${ADDRESS:-127.0.0.1}:31131:10911", "${ADDRESS:-127.0.0.1}:8301:8081"]
    volumes: ["g2-n2:/var/lib/ledgermq"]

volumes: {g0-n0: , g0-n1: , g0-n2: , g1-n0: , g1-n1: , g1-n2: , g2-n0: , g2-n1: , g2-n2: }

# Brokers believe the PROXY protocol only from their balancer, which therefore has a fixed address. Docker hands out the upper half.
networks:
  default:
    ipam:
      config: [{subnet: "${SUBNET:-10.213.91}.0/24", ip_range: "${SUBNET:-10.213.91}.128/25"}]
