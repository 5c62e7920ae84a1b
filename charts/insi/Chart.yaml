apiVersion: v2
name: insi
description: Durable key-value store, cache, events and tenants behind one HTTP API, replicated by Raft
type: application
version: 0.9.0
appVersion: 0.9.0
# The preStop sleep of the pods needs a kubelet of 1.30 or newer.
kubeVersion: '>=1.30.0-0'
keywords: [key-value, cache, events, raft]
annotations:
  artifacthub.io/license: Apache-2.0
  artifacthub.io/category: database
  artifacthub.io/containsSecurityUpdates: 'false'
  artifacthub.io/images: |
    - name: insi
      image: insi:0.9.0
