#!/usr/bin/env bash
# Recovers a cluster after the disks of most nodes were lost for good, or all were restored from snapshots. Finds the disk with the latest
# data, turns its node into a new cluster, and starts the other nodes with empty disks. Stops at the first error and says what to do. You
# can run it again.
set -euo pipefail

usage="k8s/recover.sh [options]: continue with the data that survived the loss of most disks, or with volume snapshots
  -n, --namespace NAME   (default insi)
  --release NAME         (default insi)
  --confirm CLUSTER      recover this cluster; without this option, only show what would survive
  --lost NODE            ignore and delete the disk of this node if it cannot be read; can be repeated
  --timeout SECONDS      time limit for reading each disk (default: none, once its pod has started)
The script stops all nodes to read their disks. It refuses to recover a cluster that still works. If most disks still belong to the
cluster, it continues only if you confirm that they are snapshots (docs/RESTORE.md).
Needs kubectl. If Argo CD or Flux applies the manifests, suspend the sync first (docs/reference/GITOPS.md)."
namespace=insi release=insi confirmed='' lost='' timeout=''
refuse() { printf '%s\n\n%s\n' "$1" "$usage" >&2; exit 2; }

while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) echo "$usage"; exit 0 ;;
    -n | --namespace | --release | --confirm | --lost | --timeout)
      [ $# -ge 2 ] || refuse "$1 takes a value"
      case $1 in
        --release) release=$2 ;;
        --confirm) confirmed=$2 ;;
        --lost) lost+=" $2" ;;
        --timeout) timeout=$2 ;;
        *) namespace=$2 ;;
      esac
      shift 2 ;;
    *) refuse "unknown option $1" ;;
  esac
done
[[ $timeout =~ ^[0-9]*$ ]] || refuse "--timeout must be a number of seconds"
# shellcheck source=k8s/disk-pod.sh
. "$(dirname "$0")/disk-pod.sh"
pod=$set-recovery
# Remembered on the StatefulSet, so that the script can continue after an interruption. Flux would remove what kubectl's own field
# manager has written.
noted() { json "statefulset/$set" "{.metadata.annotations.insi\.io/$1}"; }
note() { kube annotate statefulset "$set" --overwrite "$@" --field-manager=insi-recovery >/dev/null; }
# Runs a shell command in the temporary pod. Sets `output` to its stdout, and pod_log to its stderr.
ask() { # NODE COMMAND
  local result=0
  output=''
  run_on_disk "$pod" "$1" 120 "[\"sh\", \"-c\", \"$2 >/dev/termination-log\"]" || result=$?
  if [ "$result" = 0 ]; then
    output=$(json "pod/$pod" '{.status.containerStatuses[0].state.terminated.message}') ||
      stop "The result of the pod $pod could not be read. Run this script again."
  fi
  kube delete pod "$pod" --wait --grace-period=1 >/dev/null || stop "The pod $pod could not be deleted. Run this script again."
  return "$result"
}
insid='insid --config /etc/insi/cluster.yaml'
read_id() { # NODE: sets `output` to the ID of its cluster
  ask "$1" "$insid describe-disk --id --as $1" || stop "$pod_log" "The disk of $1 cannot be read."
  [ -n "$output" ] || stop "The pod $pod returned no result. Run this script again."
}

echo "1/4 check that the cluster does not work anymore"
pods=$(names pods --field-selector status.phase=Running)
replicas=$(json "statefulset/$set" '{.spec.replicas}')
# Pods that are stopping can disappear while they are asked.
[ "$replicas" != 0 ] || pods=''
for node in $pods; do
  result=0
  kube exec "$node" --container insi -- insic --config /etc/insi/cluster.yaml --root cluster status >/dev/null 2>&1 || result=$?
  # 0: everything works. 3: some nodes are down, but the others have a leader. 4: there is no quorum.
  case $result in
    0 | 3) stop "The cluster still has a leader, so there is nothing to recover. It gives nodes with new disks a copy of the data by itself." \
      "Only if all disks were restored from snapshots, stop the nodes, and run this script again: $scale_down" ;;
    4) ;;
    *)
      ready=$(json "pod/$node" '{.status.conditions[?(@.type=="Ready")].status}')
      [ "$ready" = False ] || stop "$node is ready, but could not be asked, so the cluster may still work. Run this script again."
      ;;
  esac
done
ask '' "$insid --help | grep choose-survivor" ||
  stop "$pod_log" "The image of $set does not run, or lacks the command insid choose-survivor. Nothing was changed." \
    "If it is older than this script, upgrade the release first, without --wait. Newer versions read the data of older ones."

echo "2/4 stop all nodes"
replicas=$(json "statefulset/$set" '{.spec.replicas}')
if [ "$replicas" = 0 ]; then
  replicas=$(noted recovering-replicas)
else
  begun=$(noted recovering)
  [ -z "$begun" ] || stop "An earlier recovery has not finished, and the nodes were started since. $suspend" \
    "To finish it, stop them, and run this script again: $scale_down" \
    "Only if the cluster has worked since, forget that recovery: kubectl -n $namespace annotate statefulset $set insi.io/recovering-"
  note "insi.io/recovering-replicas=$replicas"
fi
start="To start the nodes again: kubectl -n $namespace scale statefulset/$set --replicas=${replicas:-COUNT}"
kube scale statefulset "$set" --replicas=0 >/dev/null
deadline=$((SECONDS + 180))
while :; do
  require_scaled_down
  pods=$(names pods)
  [ -n "$pods" ] || break
  [ $SECONDS -lt $deadline ] || stop "These pods have not stopped within 180 s: $pods. Run this script again." "$start"
  sleep 1
done

echo "3/4 read the disks"
claims=$(names pvc)
# NODE/CLUSTER, once a recovery has been confirmed. It has begun if the disk of that node belongs to another cluster now.
begun=$(noted recovering)
survivor=${begun%%/*} abandoned=${begun#*/} current=${begun#*/}
if [ -n "$begun" ] && [[ "$lost " != *" $survivor "* ]]; then
  read_id "$survivor"
  current=$output
fi
if [ "$current" = "$abandoned" ]; then
  nodes='' reports=''
  for claim in $claims; do
    node=${claim#data-}
    [[ "$lost " != *" $node "* ]] || continue
    nodes+=" $node"
    if ask "$node" "$insid describe-disk --as $node"; then
      reports+=$output$'\n'
    else
      echo "    ${pod_log:-The disk of $node was not read${timeout:+ within $timeout s}.}"
    fi
  done
  [ -n "$nodes" ] || stop "There are no disks. Restore a backup: see docs/KUBERNETES-BACKUP.md."
  encoded=$(printf '%s' "$reports" | base64 | tr -d '\n')
  for_snapshots='the newest: insid recover-alone --as ([^ ]+) --confirm ([[:graph:]]+)'
  if ask '' "echo $encoded | base64 -d | $insid choose-survivor --ignore-former $nodes"; then
    echo "$pod_log"
    read -r survivor current <<<"$output"
  elif [[ $pod_log =~ $for_snapshots ]]; then
    survivor=${BASH_REMATCH[1]} current=${BASH_REMATCH[2]}
    [ "$confirmed" = "snapshots-of-$current" ] ||
      stop "${pod_log/"${BASH_REMATCH[0]}"/the newest, $survivor. All other disks will be deleted.}" \
        "To do that, run this script again with: --confirm snapshots-of-$current" "Nothing was deleted. $start"
    sed -n '/^ /p' <<<"$pod_log"
  else
    stop "$pod_log" "Nothing was deleted. Only if a disk cannot be read or belongs to another cluster, --lost NODE ignores and deletes it." "$start"
  fi
  abandoned=$current
  # The nodes were stopped by hand, so only the disk knows how many there were.
  [ -n "$replicas" ] || replicas=$(awk -F '"role":' "/\"nodeId\":\"$survivor\"/ { if (NF > 1) print NF - 1 }" <<<"$reports")
fi
[[ -n $current && " $claims " == *" data-$survivor "* ]] || stop "The pod $pod returned no result. Run this script again."
[ -n "$replicas" ] || stop "The disk of $survivor does not say how many nodes there were. Start them, and run this script again." "$start"
if [ "${confirmed#snapshots-of-}" != "$abandoned" ]; then
  stop "" "$survivor has the latest data. Writes that were not copied to its disk will be lost." \
    "All other disks will be deleted, including those of former members, because they cannot join the new cluster." \
    "If the lost disks can be repaired, repair them instead. $start" \
    "To continue with the data of $survivor, run this script again with: --confirm $abandoned"
fi

echo "4/4 continue with the data of $survivor"
note "insi.io/recovering=$survivor/$abandoned" "insi.io/recovering-replicas=$replicas"
# A disk gets its new ID first, so an interrupted recovery has to be repeated.
ask "$survivor" "$insid recover-alone --as $survivor --confirm $current" || stop "$pod_log" "$survivor was not recovered. Nothing was deleted."
read_id "$survivor"
new=$output
for claim in $claims; do
  [ "$claim" != "data-$survivor" ] || continue
  require_scaled_down
  kube delete pvc "$claim" --ignore-not-found --timeout="${timeout:-120}s" >/dev/null
done
# This ConfigMap exists only with the reconciler. Nodes start only if it contains the ID of their own cluster.
identity=$(kube get configmap "$set-identity" --ignore-not-found --output name)
[ -z "$identity" ] || kube patch configmap "$set-identity" --type merge --patch "{\"data\": {\"clusterId\": \"$new\"}}" >/dev/null
# If scaling down had not finished, the survivor may not have a pod.
[ "${survivor##*-}" -lt "$replicas" ] || replicas=$((${survivor##*-} + 1))
kube scale statefulset "$set" --replicas="$replicas" >/dev/null
note insi.io/recovering- insi.io/recovering-replicas-
echo "    The other nodes are copying the data. For the progress: kubectl -n $namespace exec $survivor -- insic --root cluster status"
kube rollout status statefulset "$set" --timeout=0
echo "Recovered. The data is now in the cluster $new. Replicas: $replicas."
