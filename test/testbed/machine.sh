#!/usr/bin/env bash
# Adds the machines m1 to m9 to the cluster of cluster.sh, and makes them fail. `cluster.sh --help` says what changes on the host.
# Each machine has its own network, processes, containerd, kubelet and kube-proxy.
#
#   machine.sh on N [ZONE]    create or start the machine mN
#   machine.sh off N          cut its power, so that no connection is closed. Unsynced files survive.
#   machine.sh unplug|plug N  cut or restore its network, while its pods keep running
#   machine.sh load IMAGE...  copy images from the Docker engine to all running machines
#   machine.sh down           remove all machines with their disks
#
# A volume of the class `local` stays on its machine, and one of the class `network` follows its pod.
# Each `on` adds six of both. They cannot grow, and nothing attaches or fences them. The default class only works on the host, m0.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
# shellcheck source=test/testbed/node.sh
source "$here/node.sh"

choose() { # NUMBER: the functions below act on this machine
  [[ $1 == [1-9] ]] || usage
  number=$1 name=m$1 dir=$home/m$1 address=100.66.0.1$1 net=insi-m$1
}
for_each_machine() { # FUNCTION
  local each
  for each in {1..9}; do choose "$each"; [ ! -d "$dir" ] || "$1"; done
}
is_on() { [ -e "$dir/pid" ] && grep -qsa 'machine\.sh.boot' "/proc/$(<"$dir/pid")/cmdline"; }
plug() { ip link set "$net" master insi-nodes up; }
unplug() { ip link set "$net" nomaster down; }
import_images() { if is_on; then ctr_of "$dir" images import "$home/images.tar"; fi; }

connect() {
  local other
  ip route replace "100.64.$number.0/24" via "$address"
  ip netns add "$net"
  # A fixed hardware address keeps the neighbor tables of the others right after a restart.
  ip link add "$net" type veth peer name eth0 address "02:00:00:66:00:1$number" netns "$net"
  plug
  ip -netns "$net" link set lo up
  ip -netns "$net" link set eth0 up
  ip -netns "$net" address add "$address/24" dev eth0
  ip -netns "$net" route add 100.64.0.0/15 via "$host_address"
  for other in {1..9}; do
    [ "$other" = "$number" ] || ip -netns "$net" route add "100.64.$other.0/24" via "100.66.0.1$other"
  done
}

boot() { # ZONE: the first process of a machine. All others end with it.
  [ $$ -eq 1 ] || usage
  hostname "$name"
  mkdir -p /var/lib/{cni,kubelet}
  mount -t tmpfs run /run
  mount -t tmpfs cni /var/lib/cni
  mount --bind "$dir/log" /var/log
  mount --bind "$dir/kubelet" /var/lib/kubelet
  mount --make-rshared /
  forward_packets
  containerd --config "$dir/containerd.toml" &>>/var/log/containerd.log &
  wait_for "$dir/log/containerd.log" ctr_of "$dir" images import "$home/pause.tar"
  kube-proxy --config "$dir/kube-proxy.yaml" &>>/var/log/kube-proxy.log &
  kubelet --config "$dir/kubelet.yaml" --kubeconfig "$pki/$name.kubeconfig" --node-ip "$address" \
    --node-labels "${1:+topology.kubernetes.io/zone=$1}" &
  wait
}

volumes() { # CLASS RULE_FOR_THE_HOST_NAME
  local volume
  cat <<YAML
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: $1}
provisioner: kubernetes.io/no-provisioner
volumeBindingMode: WaitForFirstConsumer
YAML
  for volume in "$1-$name-$EPOCHSECONDS"-{1..6}; do
    mkdir -p "$dir/volumes/$volume"
    cat <<YAML
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: $volume, labels: {insi.test/machine: $name}}
spec:
  storageClassName: $1
  accessModes: [ReadWriteOnce]
  capacity: {storage: 100Gi}
  local: {path: $dir/volumes/$volume}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, $2}]}]}}
YAML
  done
}

on() { # ZONE
  local log=$dir/log/kubelet.log
  if ! is_on; then
    off
    configure_node "$number" "$address"
    connect
    setsid nsenter --net="/run/netns/$net" unshare --pid --uts --mount-proc --kill-child \
      "$here/machine.sh" boot "$number" "$1" &>>"$log" </dev/null &
    echo $! >"$dir/pid"
  fi
  { volumes local "operator: In, values: [$name]"; volumes network 'operator: Exists'; } | kubectl apply --filename - >/dev/null
  wait_for "$log" nsenter --net="/run/netns/$net" curl --fail --noproxy '*' http://127.0.0.1:10248/healthz
  wait_for "$log" kubectl wait --for=condition=Ready "node/$name"
}

off() {
  ip link delete "$net" 2>/dev/null || true
  if is_on; then kill -KILL "$(<"$dir/pid")"; fi
  rm -f "$dir/pid"
  ip netns delete "$net" 2>/dev/null || true
}

remove() {
  kubectl delete node "$name" --ignore-not-found >/dev/null || true
  kubectl delete pv --selector "insi.test/machine=$name" --wait=false >/dev/null || true
  # Its last processes may still be ending.
  wait_for /dev/null remove_cgroup "$net"
  rm -rf "$dir"
}

case ${1:-} in
  on | off | plug | unplug | boot) choose "${2:-}"; require_cluster; "$1" "${3:-}" ;;
  load)
    require_cluster
    docker save --output "$home/images.tar" "${@:2}"
    for_each_machine import_images
    rm "$home/images.tar" ;;
  down) for_each_machine off; for_each_machine remove ;;
  *) usage ;;
esac
