#!/usr/bin/env bash
# Serves the default storage class for cluster.sh. Each volume is a folder in the given directory of the node m0.
# They are `local` volumes, so that fsGroup and node affinity work as with a real disk.
set -u
# shellcheck source=test/testbed/node.sh
source "$(dirname "$(realpath "$0")")/node.sh"
[[ ${1:-} == /* ]] || usage
require_cluster
root=$1
provisioner=insi.test/folders

create() { # PHASE PROVISIONER NAMESPACE CLAIM UID CLASS ACCESS_MODES SIZE
  [ "$1 $2" = "Pending $provisioner" ] || return 0
  mkdir -p "$root/pvc-$5"
  kubectl create --validate=false --filename - <<YAML
apiVersion: v1
kind: PersistentVolume
metadata: {name: pvc-$5, annotations: {pv.kubernetes.io/provisioned-by: $provisioner}}
spec:
  claimRef: {namespace: "$3", name: "$4", uid: "$5"}
  storageClassName: $6
  accessModes: $7
  capacity: {storage: $8}
  persistentVolumeReclaimPolicy: Delete
  local: {path: $root/pvc-$5}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [m0]}]}]}}
YAML
}

delete() { # PHASE RECLAIM_POLICY VOLUME
  [ "$1 $2" = 'Released Delete' ] && [ -d "$root/$3" ] || return 0
  kubectl delete pv "$3" --ignore-not-found --wait=false && rm -rf "${root:?}/$3"
}

on_change() { # KIND FUNCTION FIELD...: starts over with all objects every minute, which retries what has failed
  local values
  while true; do
    kubectl get "$1" --all-namespaces --watch --request-timeout 60s --output "jsonpath=$(printf '{%s}|' "${@:3}"){'\n'}" |
      while IFS='|' read -ra values; do "$2" "${values[@]}"; done
    sleep 1
  done
}

kubectl apply --filename - <<YAML
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: standard, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: $provisioner
volumeBindingMode: WaitForFirstConsumer
YAML
on_change pvc create .status.phase '.metadata.annotations.volume\.kubernetes\.io/storage-provisioner' \
  .metadata.{namespace,name,uid} .spec.{storageClassName,accessModes,resources.requests.storage} &
on_change pv delete .status.phase .spec.persistentVolumeReclaimPolicy .metadata.name &
wait
