#!/usr/bin/env bash
# Enlarges the disks of a release while its pods run. Kubernetes does not allow changes to the volume claim template of an existing
# StatefulSet, so this enlarges the claims and then recreates the StatefulSet while its pods keep running. Stops at the first error. You
# can run it again.
set -euo pipefail

usage="k8s/grow-disks.sh [options] SIZE: enlarge the disks of a release without restarting its pods
  -n, --namespace NAME   (default insi)
  --release NAME         (default insi)
  --chart CHART          the installed chart (default charts/insi)
  --dependency NAME      if that is a parent chart: the name or alias of Insi in it
  --no-helm              do not run helm upgrade, because Argo CD, Flux or kubectl applies the chart
  --timeout SECONDS      time limit for all claims together (default 600)
Needs kubectl, a storage class with allowVolumeExpansion and, without --no-helm, helm.
Examples:
  k8s/grow-disks.sh 20Gi
  k8s/grow-disks.sh --namespace prod --release kv --chart oci://registry.example.org/charts/insi 1Ti"
namespace=insi release=insi chart=charts/insi dependency='' timeout=600 uses_helm=yes size=
refuse() { printf '%s\n\n%s\n' "$1" "$usage" >&2; exit 2; }

while [ $# -gt 0 ]; do
  case $1 in
    -h | --help) echo "$usage"; exit 0 ;;
    --no-helm) uses_helm=no; shift ;;
    -n | --namespace | --release | --chart | --dependency | --timeout)
      [ $# -ge 2 ] || refuse "$1 takes a value"
      case $1 in
        --release) release=$2 ;;
        --chart) chart=$2 ;;
        --dependency) dependency=$2 ;;
        --timeout) timeout=$2 ;;
        *) namespace=$2 ;;
      esac
      shift 2 ;;
    -*) refuse "unknown option $1" ;;
    *) [ -z "$size" ] || refuse "expected one SIZE, got '$size' and '$1'"; size=$1; shift ;;
  esac
done
[[ $size =~ ^[0-9]+(Mi|Gi|Ti|M|G|T)$ ]] || refuse "SIZE must be a number with a unit, such as 20Gi"
[[ $timeout =~ ^[0-9]+$ ]] || refuse "--timeout must be a number of seconds"

upgrade=(helm upgrade "$release" "$chart" --namespace "$namespace" --reset-then-reuse-values)
if [ $uses_helm = yes ]; then
  version=$(helm version --short)
  [[ $version == v3* ]] || upgrade+=(--server-side=true --force-conflicts)
fi

kube() { kubectl --namespace "$namespace" "$@"; }
ours=app.kubernetes.io/instance=$release,app.kubernetes.io/component=server,app.kubernetes.io/name=${dependency:-insi}
claims=$(kube get pvc --selector "$ours" --output name)
[ -n "$claims" ] || { echo "the release $release has no claims in the namespace $namespace" >&2; exit 1; }
capacity() { kube get "$1" --output 'jsonpath={.status.capacity.storage}'; }
bytes() { # QUANTITY, such as 20Gi
  local unit=${1##*[0-9]} number=${1%%[!0-9]*}
  case $unit in
    '') echo "$number" ;;
    k) echo $((number * 10 ** 3)) ;; Ki) echo $((number << 10)) ;;
    M) echo $((number * 10 ** 6)) ;; Mi) echo $((number << 20)) ;;
    G) echo $((number * 10 ** 9)) ;; Gi) echo $((number << 30)) ;;
    T) echo $((number * 10 ** 12)) ;; Ti) echo $((number << 40)) ;;
    *) echo "cannot read the size $1" >&2; return 1 ;;
  esac
}

echo "1/3 request $size"
# Validates all claims before changing any of them.
for really in --dry-run=server --dry-run=none; do
  for claim in $claims; do
    kube patch "$claim" "$really" --type merge --output name \
      --patch "{\"spec\": {\"resources\": {\"requests\": {\"storage\": \"$size\"}}}}" >/dev/null
  done
done

echo "2/3 wait until the disks are larger"
# A claim is done if it has at least the new size (storage may round up), or if only the file system is left to grow. Some storage does
# that at the next start of the pod.
has_grown() { # CLAIM
  local now pending
  now=$(capacity "$1") && now=$(bytes "$now") || exit 1
  pending=$(kube get "$1" --output 'jsonpath={.status.conditions[?(@.type=="FileSystemResizePending")].status}') || exit 1
  [ "$now" -ge "$wanted" ] || [ "$pending" = True ]
}
wanted=$(bytes "$size")
deadline=$((SECONDS + timeout))
for claim in $claims; do
  until has_grown "$claim"; do
    if [ $SECONDS -ge $deadline ]; then
      echo "$claim did not grow in $timeout s. The StatefulSet was not changed:" >&2
      kube describe "$claim" | sed -n '/^Conditions:/,$p' >&2
      exit 1
    fi
    sleep 2
  done
  echo "    $claim: $(capacity "$claim")"
done

echo "3/3 recreate the StatefulSet; its pods keep running"
# A new StatefulSet forgets the old values, which the outdated pods need if the new ones fail.
rollout=$(kube get statefulset --selector "$ours" --output 'jsonpath={.items[0].spec.updateStrategy.type} {.items[0].status.currentRevision} {.items[0].status.updateRevision}')
read -r strategy old new <<<"$rollout"
if [[ $strategy = RollingUpdate && $old != "$new" ]]; then
  echo "the disks have grown, but a rollout has not finished. Wait for it, or roll back. Then run this script again." >&2
  exit 1
fi
file=$(mktemp)
kube get statefulset --selector "$ours" --output json | kubectl patch --local --filename - --type json --output json --patch "[
  {\"op\": \"replace\", \"path\": \"/spec/volumeClaimTemplates/0/spec/resources/requests/storage\", \"value\": \"$size\"},
  {\"op\": \"remove\", \"path\": \"/metadata/resourceVersion\"},
  {\"op\": \"remove\", \"path\": \"/metadata/uid\"}]" >"$file"
# `kubectl create` becomes the owner of every field, and server-side apply never removes a field that has another owner. So the fields
# get their previous owners back.
owners=$(kube get statefulset --selector "$ours" --output 'jsonpath={.items[0].metadata.managedFields}')
echo "{\"metadata\": {\"managedFields\": ${owners:-null}}}" >"$file.owners"
# A call that reports an error may still have had its effect.
unfinished() {
  echo "the pods are running, but their StatefulSet may be missing or incomplete. Run both commands, even if the first reports AlreadyExists:
  kubectl create --filename $file
  kubectl patch --filename $file --type merge --patch-file $file.owners
Then run this script again." >&2
}
trap unfinished EXIT
kube delete statefulset --selector "$ours" --cascade=orphan
kube create --filename "$file"
kube patch --filename "$file" --type merge --patch-file "$file.owners" >/dev/null
trap - EXIT
rm "$file" "$file.owners"
value=${dependency:+$dependency.}persistence.size=$size
if [ $uses_helm = yes ]; then
  "${upgrade[@]}" --set "$value" >/dev/null
else
  echo "    now apply the chart with $value"
fi
kube rollout status statefulset --selector "$ours" --timeout=120s
