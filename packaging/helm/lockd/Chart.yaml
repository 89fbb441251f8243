apiVersion: v2
name: lockd
description: Distributed locks on Raft, with leases, FIFO queues and fencing tokens
type: application
version: 0.3.0
appVersion: "0.3.0"
home: https://github.com/lockd-io/lockd
annotations:
  artifacthub.io/license: Apache-2.0
