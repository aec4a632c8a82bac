# A Compose file with the habits of RocketMQ's users, for containers.sh. The servers start in any order.
x-image: &image
  image: ledgermq-rocketmq
  environment:
    NAMESRV_ADDR: namesrv:9876
    JAVA_OPT_EXT: -server -Xms512m -Xmx512m
    LEDGERMQ_IMPORT: ${IMPORT:-false}

services:
  proxy:
    <<: *image
    container_name: rmqproxy
    command: sh mqproxy
    ports: ["8081:8081"]
    healthcheck: {test: nc -z localhost 8081, interval: 1s, retries: 60}
  broker:
    <<: *image
    container_name: rmqbroker
    command: sh mqbroker -c ../conf/broker.conf
    volumes:
      - ${STORE}:/home/rocketmq/store
      - ${STORE}/broker.conf:/home/rocketmq/rocketmq-4.9.4/conf/broker.conf:ro
      - ../../../deploy/conf/broker-n0.conf:/opt/rocketmq-9.9.9/conf/broker.conf:ro
    healthcheck: {test: "exec 6<>/dev/tcp/127.0.0.1/10911", interval: 1s, retries: 60}
  namesrv:
    <<: *image
    container_name: rmqnamesrv
    command: nameserver
    ports: ["9876:9876"]
    healthcheck: {test: sh mqadmin clusterList -n localhost:9876, interval: 1s, retries: 60}
  topics:
    <<: *image
    container_name: rmqtopics
    working_dir: /home/rocketmq/rocketmq-5.3.1
    command: sh -c "until sh bin/mqadmin updatetopic -c DefaultCluster -t Payments; do sleep 0.2; done"
