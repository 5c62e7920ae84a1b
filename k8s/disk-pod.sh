# shellcheck shell=bash
# Runs insid on the disk of a stopped node, in a temporary pod with the settings of the release. Sourced by the scripts next to it, which
# set `namespace` and `release`.
#
# `set -e` ignores a failure inside a condition, a word list or a here-document, and in every function that is called from one. So always
# assign the output of kubectl to a variable first, and check each call in a function.
kube() { kubectl --namespace "${namespace:?}" "$@"; }
json() { kube get "$1" --output "jsonpath=$2"; }
names() { kube get "$1" --selector "$ours" "${@:2}" --output 'jsonpath={.items[*].metadata.name}'; } # KIND [OPTION...]
stop() { printf '%s\n' "$@" >&2; exit 1; }

ours=app.kubernetes.io/instance=${release:?},app.kubernetes.io/component=server
# With a parent chart, other dependencies can have the same labels. The name of ours is that of its chart, or an alias.
named=$(kube get statefulset --selector "$ours,app.kubernetes.io/part-of=insi" --output 'jsonpath={.items[*].metadata.labels.app\.kubernetes\.io/name}')
[[ -n $named && $named != *' '* ]] || stop "the namespace $namespace has no release $release"
ours+=,app.kubernetes.io/name=$named
set=$(names statefulset)
[ -n "$set" ] || stop "the namespace $namespace has no release $release"

suspend='If Argo CD, Flux or another tool applies the manifests, suspend the sync first: see "Suspend the sync" in docs/reference/GITOPS.md.'
scale_down="kubectl -n $namespace scale statefulset/$set --replicas=0"
# Ends the script if the StatefulSet is no longer scaled to 0. Deletes POD first, because it would keep a node from its disk.
require_scaled_down() { # [POD]
  local count
  count=$(json "statefulset/$set" '{.spec.replicas}') || stop "The StatefulSet $set could not be read. Run this script again."
  [ "$count" != 0 ] || return 0
  [ -z "${1:-}" ] || kube delete pod "$1" --ignore-not-found --wait=false >/dev/null || true
  stop "Something has scaled $set up to $count again, so this script has stopped." "$suspend" \
    "Then stop the nodes, and run this script again: $scale_down"
}

# Sets pod_fields, container_fields, mounts and volumes to the JSON of these parts of the StatefulSet.
read_template() {
  local pod=.spec.template.spec container='.spec.template.spec.containers[0]' found
  local account security secrets selector tolerations image pull env resources restrictions
  found=$(json "statefulset/$set" "$(printf '{%s}{"\\n"}' \
    "$pod".{serviceAccountName,securityContext,imagePullSecrets,nodeSelector,tolerations,volumes} \
    "$container".{imagePullPolicy,env,resources,securityContext,volumeMounts,image})") || stop "The StatefulSet $set could not be read."
  {
    read -r account; read -r security; read -r secrets; read -r selector; read -r tolerations; read -r volumes
    read -r pull; read -r env; read -r resources; read -r restrictions; read -r mounts; read -r image
  } <<<"$found"
  pod_fields="\"serviceAccountName\": \"$account\", \"securityContext\": ${security:-null}, \"imagePullSecrets\": ${secrets:-null},
    \"nodeSelector\": ${selector:-null}, \"tolerations\": ${tolerations:-null}"
  # The files of the release would override the variables of --env-from.
  env=${env//INSI_BACKUP_ENV_DIR/UNUSED_BACKUP_ENV_DIR}
  # A node takes its name from its pod. The temporary pod has it in an annotation, so that it works for a node that cluster.yaml lacks.
  local own_name='"metadata.name"' annotation="\"metadata.annotations['insi.io/node']\""
  container_fields="\"image\": \"$image\", \"imagePullPolicy\": \"$pull\", \"env\": ${env//$own_name/$annotation},
    \"resources\": ${resources:-null}, \"securityContext\": ${restrictions:-null}"
}

# Whether --timeout was given and has passed since START, an earlier value of SECONDS.
is_late() { [ -n "${timeout:-}" ] && [ $SECONDS -ge $(($1 + timeout)) ]; } # START
# Prints a line, unless it is empty or the same as the last one.
told=''
tell() { [ -z "$1" ] || [ "$1" = "$told" ] || echo "    $1"; told=${1:-$told}; }

# Sets pod_log. Returns 1 if the command failed, and 2 if the pod was too slow. Ends the script if kubectl fails. Without --timeout, the pod
# must start within SECONDS, and can then take as long as its data needs.
run_on_disk() { # POD NODE SECONDS WORDS [MOUNT VOLUME ENV_FROM], with the last four as JSON. Without NODE, the pod has no disk.
  local pod=$1 node=$2 began=$SECONDS start_deadline=$((SECONDS + ${timeout:-$3})) words=$4 disk='"emptyDir": {}' phase news
  [ -n "${pod_fields:-}" ] || read_template
  [ -z "$node" ] || disk="\"persistentVolumeClaim\": {\"claimName\": \"data-$node\"}"
  pod_log=''
  kube delete pod "$pod" --ignore-not-found --wait --grace-period=1 >/dev/null || stop "The old pod $pod could not be deleted."
  [ -z "$node" ] || require_scaled_down
  # The archiver may be using the claim of the backups, and most claims can only be used on one machine at a time.
  kube create --filename - >/dev/null <<END || stop "The pod $pod could not be created."
{"apiVersion": "v1", "kind": "Pod",
 "metadata": {"name": "$pod", "annotations": {"insi.io/node": "${node:-$pod}"},
  "labels": {"app.kubernetes.io/instance": "$release", "app.kubernetes.io/component": "restore"}},
 "spec": {"restartPolicy": "Never", "automountServiceAccountToken": false, "enableServiceLinks": false, $pod_fields,
  "affinity": {"podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": {
   "topologyKey": "kubernetes.io/hostname",
   "labelSelector": {"matchLabels": {"app.kubernetes.io/instance": "$release", "app.kubernetes.io/component": "archive"}}}}]}},
  "containers": [{"name": "insid", "command": $words, "envFrom": ${7:-[]}, $container_fields,
   "volumeMounts": ${mounts%]}${5:+, $5}]}],
  "volumes": ${volumes%]}, {"name": "data", $disk}${6:+, $6}]}}
END
  while :; do
    phase=$(json "pod/$pod" '{.status.phase}') || stop "The pod $pod could not be read. Run this script again."
    case $phase in Succeeded | Failed) break ;; esac
    [ -z "$node" ] || require_scaled_down "$pod"
    if [ "$phase" = Running ]; then
      ! is_late "$began" || return 2
      news=$(kube logs "$pod" --tail=1 2>/dev/null) || news=''
      [[ $news != Progress:* ]] || tell "$news"
    else
      [ $SECONDS -lt $start_deadline ] || { pod_log="The pod $pod${node:+ for the disk of $node} did not start within ${timeout:-$3} s."; return 2; }
      # For example an image that cannot be pulled, or a missing claim.
      news=$(json "pod/$pod" '{.status.containerStatuses[0].state.waiting.reason}{.status.conditions[?(@.reason=="Unschedulable")].message}') ||
        news=''
      [ -z "${news#ContainerCreating}" ] || tell "waiting: $news"
    fi
    sleep 1
  done
  pod_log=$(kube logs "$pod") || stop "The log of the pod $pod could not be read. Run this script again."
  pod_log=$(sed '/^Progress:/d' <<<"$pod_log")
  [ "$phase" = Succeeded ]
}
