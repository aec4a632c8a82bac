# Made by deploy/prometheus/make_rules.py; docs/operate/monitoring.md explains it.
groups:
  - name: rocketmq-exporter
    rules:
      - record: rocketmq_broker_tps
        expr: 'label_replace(sum by (cluster, broker) (rate(ledgermq_messages_in_total[1m])), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_broker_qps
        expr: 'label_replace(sum by (cluster, broker) (rate(ledgermq_messages_out_total[1m])), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_producer_tps
        expr: 'label_replace(sum by (cluster, broker, topic) (rate(rocketmq_messages_in_total[1m])), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_producer_message_size
        expr: 'label_replace(sum by (cluster, broker, topic) (rate(rocketmq_throughput_in_total[1m])), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_producer_offset
        expr: 'label_replace(sum by (cluster, broker, topic) (ledgermq_topic_end_offset{topic!~"%(RETRY|DLQ)%.*"}), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_topic_retry_offset
        expr: 'label_replace(sum by (cluster, broker, topic) (ledgermq_topic_end_offset{topic=~"%RETRY%.*"}), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_topic_dlq_offset
        expr: 'label_replace(sum by (cluster, broker, topic, group) (label_replace(rocketmq_send_to_dlq_messages_total, "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_consumer_tps
        expr: 'label_replace(sum by (cluster, broker, topic, group) (label_replace(rate(rocketmq_messages_out_total[1m]), "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_consumer_message_size
        expr: 'label_replace(sum by (cluster, broker, topic, group) (label_replace(rate(rocketmq_throughput_out_total[1m]), "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_consumer_offset
        expr: 'label_replace(sum by (cluster, broker, topic, group) (label_replace(ledgermq_group_offset, "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_group_diff
        expr: 'label_replace(sum by (cluster, topic, group) (label_replace(rocketmq_consumer_lag_messages{is_retry="false"}, "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_group_retrydiff
        expr: 'label_replace(sum by (cluster, topic, group) (label_replace(rocketmq_consumer_lag_messages{is_retry="true"}, "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_message_accumulation
        expr: 'label_replace(sum by (cluster, topic, group) (label_replace(rocketmq_consumer_lag_messages{is_retry="false"}, "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_group_get_latency_by_storetime
        expr: 'label_replace(sum by (cluster, broker, topic, group) (label_replace(rocketmq_consumer_lag_latency_milliseconds, "group", "$1", "consumer_group", "(.*)")), "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_brokeruntime_commitlog_disk_ratio
        expr: 'label_replace(ledgermq_disk_used_bytes / ledgermq_disk_bytes, "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_brokeruntime_commitlogdir_capacity_free
        expr: 'label_replace(ledgermq_disk_free_bytes, "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}

      - record: rocketmq_brokeruntime_commitlogdir_capacity_total
        expr: 'label_replace(ledgermq_disk_bytes, "Cluster", "$1", "cluster", "(.*)")'
        labels: {Env: ledgermq}
