apiVersion: v2
name: balsa
description: A distributed key-value store with Raft consensus
type: application
version: 0.15.0
appVersion: 0.15.0
kubeVersion: ">=1.25.0-0"
