apiVersion: v2
name: ledgermq
description: A Raft-replicated message cluster for RocketMQ's clients
type: application
version: 0.9.0
appVersion: "0.9.0"
kubeVersion: ">=1.28.0-0"
keywords: [rocketmq, messaging, raft]
