#!/usr/bin/env bash
# Creates a new cluster from a backup. A temporary pod restores the backup to the disk of the first node. When you then start the nodes,
# the others copy the data from it. Stops at the first error and says what to do. You can run it again.
set -euo pipefail

usage="k8s/restore.sh [options] SOURCE: create a new cluster from a backup
  -n, --namespace NAME   (default insi)
  --release NAME         (default insi)
  --claim NAME           claim that contains the backups; SOURCE is a path in it
  --env-from SECRET      Secret with AWS_ACCESS_KEY_ID and so on, if SOURCE is s3://...
  --give-up CLUSTER      ID of the previous cluster in this release, if it is lost for good
  --cluster CLUSTER      first characters of a cluster ID, if SOURCE has backups of several clusters
  --at TIME              use the archived log up to its end (latest), or a time such as 2026-11-23T09:15:00Z
  --before ID            use the archived log, and stop just before this audit record
  --timeout SECONDS      time limit for the restore (default: none, once its pod has started)
Install the release first, with replicaCount=0. Needs kubectl. If Argo CD or Flux applies it, suspend the sync (docs/reference/GITOPS.md).
With the chart value backup.restore, the cluster restores itself without this script. See docs/KUBERNETES-BACKUP.md.
Examples:
  k8s/restore.sh --claim insi-backups .                       the newest backup in the claim
  k8s/restore.sh --claim insi-backups insi-0ea36cf1-20261123T031500Z.insi
  k8s/restore.sh --env-from s3 --at latest s3://backups/insi/   everything that was archived"
namespace=insi release=insi claim='' env_from='' give_up='' cluster='' at='' before='' timeout='' source=
mark=insi.io/restored=unfinished
refuse() { printf '%s\n\n%s\n' "$1" "$usage" >&2; exit 2; }

while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) echo "$usage"; exit 0 ;;
    -n | --namespace | --release | --claim | --env-from | --give-up | --cluster | --at | --before | --timeout)
      [ $# -ge 2 ] || refuse "$1 takes a value"
      case $1 in
        --release) release=$2 ;;
        --claim) claim=$2 ;;
        --env-from) env_from=$2 ;;
        --give-up) give_up=$2 ;;
        --cluster) cluster=$2 ;;
        --at) at=$2 ;;
        --before) before=$2 ;;
        --timeout) timeout=$2 ;;
        *) namespace=$2 ;;
      esac
      shift 2 ;;
    -*) refuse "unknown option $1" ;;
    *) [ -z "$source" ] || refuse "expected one SOURCE, got '$source' and '$1'"; source=$1; shift ;;
  esac
done
[ -n "$source" ] || refuse "SOURCE is missing"
[[ $timeout =~ ^[0-9]*$ ]] || refuse "--timeout must be a number of seconds"
[[ $source$cluster$at$before != *[\"\\]* ]] || refuse "names cannot contain quotes or backslashes"
if [[ $source == s3://* ]]; then
  [ -z "$claim" ] || refuse "--claim cannot be combined with s3://"
else
  [ -n "$claim" ] || refuse "--claim is missing: which claim contains $source?"
  source=/backups/${source#/}
fi
# shellcheck source=k8s/disk-pod.sh
. "$(dirname "$0")/disk-pod.sh"
[ -z "$claim" ] || kube get pvc "$claim" --output name >/dev/null ||
  stop "The backups must be on a claim in the namespace $namespace."
node=$set-0

echo "1/3 check that no data would be overwritten"
if [ -n "${at#latest}$before" ]; then
  echo "    Before you stop nodes or delete disks, take a backup, and check that this point can be restored:"
  echo "    kubectl -n $namespace exec deployment/$set-archive -- insid replay ${source%/.}${claim:+/} /tmp/check.insi${at:+ --at $at}${before:+ --before $before}${cluster:+ --cluster $cluster}"
fi
replicas=$(json "statefulset/$set" '{.spec.replicas}')
[ "$replicas" = 0 ] || stop "$set is running. Stop it first: $scale_down" "$suspend"
pods=$(names pods)
require_scaled_down
[ -z "$pods" ] || stop "pods of $set are still stopping: wait until they are gone"
# This ConfigMap exists only with the reconciler.
former=$(kube get configmap "$set-identity" --ignore-not-found --output 'jsonpath={.data.clusterId}')
if [ -n "$former" ] && [ "$former" != "$give_up" ]; then
  stop "this release contained the cluster $former. Restoring creates a new cluster, without anything written since the backup." \
    "If that one is lost for good, add: --give-up $former"
fi
left=$(names pvc)
unfinished=$(kube get pvc --selector "$ours,$mark" --output 'jsonpath={.items[*].metadata.name}')
[ "$left" = "$unfinished" ] || stop "disks of the previous cluster still exist: $left. Nodes with these disks cannot join the new one." \
  "If you no longer need them: kubectl -n $namespace delete pvc $left"
require_scaled_down
[ -z "$former" ] ||
  kube patch configmap "$set-identity" --type merge --patch '{"data": {"clusterId": null, "bootstrappedAt": null}}' >/dev/null

echo "2/3 create the disk of $node"
if [ -z "$left" ]; then
  labels=$(json "statefulset/$set" '{.spec.selector.matchLabels}')
  spec=$(json "statefulset/$set" '{.spec.volumeClaimTemplates[0].spec}')
  require_scaled_down
  kube create --filename - >/dev/null <<EOF
{"apiVersion": "v1", "kind": "PersistentVolumeClaim",
 "metadata": {"name": "data-$node", "labels": ${labels%\}}, "${mark%=*}": "${mark#*=}"}},
 "spec": $spec}
EOF
fi

echo "3/3 restore $source to it"
words="[\"insid\", \"restore\", \"--config\", \"/etc/insi/cluster.yaml\", \"--as\", \"$node\""
[ -z "$cluster" ] || words+=", \"--cluster\", \"$cluster\""
mount='' volume='' from=''
if [ -n "$claim" ]; then
  mount='{"name": "backups", "mountPath": "/backups", "readOnly": true}'
  volume="{\"name\": \"backups\", \"persistentVolumeClaim\": {\"claimName\": \"$claim\", \"readOnly\": true}}"
fi
[ -z "$at" ] || words+=", \"--at\", \"$at\""
[ -z "$before" ] || words+=", \"--before\", \"$before\""
if [ -n "$at$before" ]; then
  words+=', "--directory", "/replay"'
  mount+=${mount:+, }'{"name": "replay", "mountPath": "/replay"}'
  volume+=${volume:+, }'{"name": "replay", "emptyDir": {}}'
fi
[ -z "$env_from" ] || from="[{\"secretRef\": {\"name\": \"$env_from\"}}]"
pod=$set-restore
result=0
run_on_disk "$pod" "$node" 3600 "$words, \"$source\"]" "$mount" "$volume" "$from" || result=$?
if [ "$result" = 1 ]; then
  stop "$pod_log" "The backup was not restored. The log is in the pod $pod. Fix the problem and run this script again."
elif [ "$result" != 0 ]; then
  kube describe pod "$pod" >&2
  stop "${pod_log:-The restore did not finish within $timeout s (--timeout).}"
fi
sed -n '/^$/q;s/^/    /p' <<<"$pod_log"
kube delete pod "$pod" --wait >/dev/null
kube label pvc "data-$node" "${mark%=*}-" >/dev/null

echo "Restored. Now start the nodes: with helm upgrade and --set replicaCount=3, or with kubectl scale if you do not use Helm."
