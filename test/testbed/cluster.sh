#!/usr/bin/env bash
# Runs Kubernetes directly on this host, as root. Use a throwaway machine: its other users can become root through the cluster.
#
#   cluster.sh up DIRECTORY       start it with the programs in DIRECTORY, and print the variables for the tests
#   cluster.sh lacking DIRECTORY  print the programs that are missing there
#   cluster.sh load IMAGE...      copy images from the Docker engine to the host's node, m0
#   cluster.sh stop|start PART    stop or start one program, such as kube-apiserver
#   cluster.sh down               stop everything, and delete all its data
#
# It adds these to the host, and `down` removes them:
#   - data, logs and mounts in /var/lib/insi-testbed and /run/insi-testbed
#   - network devices, network namespaces and cgroups named insi-*
#   - servers on 100.66.0.1 and 127.0.0.1, and iptables rules for 100.64.0.0/14
# These stay until you restart the host:
#   - routes that keep packets for 100.64.0.0/15 and 100.66.0.0/16 from leaving it. Some VPNs use these addresses.
#     To remove one sooner, run `ip route del blackhole RANGE`.
#   - IP forwarding, br_netfilter, route_localnet, and the kubelet's KUBE-* chains in iptables
#   - the kubelet's values for vm.overcommit_memory, vm.panic_on_oom, kernel.panic* and kernel.keys.*
# A few small files stay in /var/lib/kubelet, /var/lib/cni, /var/log/containers and /opt/containerd until you delete them.
set -euo pipefail
here=$(dirname "$(realpath "$0")")
# shellcheck source=test/testbed/node.sh
source "$here/node.sh"
dir=$home/m0
run=/run/insi-testbed
service_range=100.65.0.0/16
etcd_url=http://127.0.0.1:12379
forward_rule=(FORWARD --source 100.64.0.0/14 --destination 100.64.0.0/14 --jump ACCEPT)
programs=(etcd kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy coredns kubectl helm)

is_running() { [ -e "$run/$1.pid" ] && kill -0 "$(<"$run/$1.pid")" 2>/dev/null; }
is_any_running() {
  local part
  for part in "${programs[@]}" containerd up; do ! is_running "$part" || return 0; done
  return 1
}

start() { # PART
  local command=("$1")
  case $1 in
    etcd) command+=(
      --data-dir "$home/etcd" --unsafe-no-fsync --log-level warn
      --listen-client-urls "$etcd_url" --advertise-client-urls "$etcd_url" --listen-peer-urls http://127.0.0.1:12380
    ) ;;
    kube-apiserver) command+=(
      --etcd-servers "$etcd_url" --advertise-address "$host_address" --bind-address "$host_address"
      --tls-cert-file "$pki/server.crt" --tls-private-key-file "$pki/server.key" --client-ca-file "$pki/ca.crt"
      --kubelet-client-certificate "$pki/admin.crt" --kubelet-client-key "$pki/admin.key" --kubelet-preferred-address-types InternalIP
      --service-account-key-file "$pki/accounts.key" --service-account-signing-key-file "$pki/accounts.key"
      --service-account-issuer https://kubernetes.default.svc --service-cluster-ip-range "$service_range"
      --authorization-mode 'Node,RBAC' --enable-admission-plugins NodeRestriction --allow-privileged
    ) ;;
    kube-controller-manager) command+=(
      --kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0 --node-monitor-grace-period 20s
      --use-service-account-credentials --service-account-private-key-file "$pki/accounts.key" --root-ca-file "$pki/ca.crt"
      --flex-volume-plugin-dir "$dir/volume-plugins"
    ) ;;
    kube-scheduler) command+=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0) ;;
    containerd) command+=(--config "$dir/containerd.toml") ;;
    kubelet) command+=(
      --config "$dir/kubelet.yaml" --kubeconfig "$pki/m0.kubeconfig" --root-dir "$dir/kubelet"
      --hostname-override m0 --node-ip "$host_address" --node-labels topology.kubernetes.io/zone=z1
    ) ;;
    kube-proxy) command+=(--config "$dir/kube-proxy.yaml") ;;
    coredns) command+=(-conf "$home/Corefile") ;;
    provisioner) command=("$here/provisioner.sh" "$dir/volumes") ;;
    *) usage ;;
  esac
  if is_running "$1"; then return; fi
  setsid "${command[@]}" &>>"$dir/log/$1.log" </dev/null &
  echo $! >"$run/$1.pid"
}

stop() { # PART
  local group deadline=$((SECONDS + 5))
  if is_running "$1"; then
    group=-$(<"$run/$1.pid")
    kill -TERM -- "$group"
    while is_running "$1" && [ "$SECONDS" -lt "$deadline" ]; do sleep 0.1; done
    kill -KILL -- "$group" 2>/dev/null || true
  fi
  rm -f "$run/$1.pid"
}

lacking() { # DIRECTORY
  local program
  for program in "${programs[@]}"; do [ -x "$1/$program" ] || echo "$1/$program"; done
}

check_host() { # DIRECTORY
  local program missing
  [ "$EUID" -eq 0 ] || fail 'This needs root.'
  mapfile -t missing < <(lacking "$1")
  for program in containerd ctr runc catatonit /usr/lib/cni/bridge iptables conntrack ip openssl curl pgrep; do
    command -v "$program" >/dev/null || missing+=("$program")
  done
  [ "${#missing[@]}" -eq 0 ] || fail "These programs are missing: ${missing[*]}. See test/README.md."
  if is_any_running; then fail "There is already a test cluster. To delete it, run \"$0 down\"."; fi
  if pgrep --exact --ns $$ --nslist net kubelet >/dev/null; then fail 'This host already runs Kubernetes.'; fi
}

make_network() {
  # A fixed hardware address keeps the machines' neighbor tables right when others come and go.
  ip link add insi-nodes address 02:00:00:66:00:01 type bridge
  ip address add "$host_address/24" dev insi-nodes
  ip link set insi-nodes up
  ip route replace blackhole 100.64.0.0/15
  ip route replace blackhole 100.66.0.0/16
  ip route add "$service_range" dev insi-nodes
  iptables --insert "${forward_rule[@]}"
  forward_packets
}

configure_cluster() {
  new_key ca
  openssl req -x509 -key "$pki/ca.key" -subj /CN=testbed -days 365 -out "$pki/ca.crt"
  openssl genrsa -out "$pki/accounts.key" 2048
  new_identity admin /O=system:masters/CN=admin
  new_identity server /CN=kube-apiserver "IP:$host_address,IP:100.65.0.1,DNS:kubernetes.default.svc"
  cat >"$home/Corefile" <<COREFILE
.:53 {
  bind $host_address
  errors
  ready $host_address:8181
  kubernetes cluster.local in-addr.arpa {
    kubeconfig $KUBECONFIG testbed
    ttl 1
  }
  cache 1
}
COREFILE
}

make_pause_image() { # It holds the namespaces of each pod. catatonit needs no libraries.
  tar --create --dereference --directory "$(dirname "$(command -v catatonit)")" catatonit |
    docker import --change 'ENTRYPOINT ["/catatonit", "-P"]' - "$pause_image"
  docker save --output "$home/pause.tar" "$pause_image"
  docker image rm "$pause_image"
}

up() { # DIRECTORY
  local part
  check_host "$1"
  if [ -e "$home" ]; then echo 'Deleting an earlier test cluster, which no longer runs.'; (down); fi
  echo "Starting Kubernetes on this host. \"$0 --help\" says what that changes, and how to undo it."
  trap down EXIT
  mkdir -p "$home/bin" "$pki" "$run"
  echo $$ >"$run/up.pid"
  for part in "${programs[@]}"; do ln -s "$(realpath "$1")/$part" "$home/bin"; done
  make_pause_image >/dev/null
  make_network
  configure_cluster
  configure_node 0 "$host_address"
  for part in etcd kube-apiserver containerd; do start "$part"; done
  wait_for "$dir/log/containerd.log" ctr_of "$dir" images import "$home/pause.tar"
  wait_for "$dir/log/kube-apiserver.log" kubectl get --raw /readyz
  for part in kube-controller-manager kube-scheduler kubelet kube-proxy coredns provisioner; do start "$part"; done
  wait_for "$dir/log/kubelet.log" kubectl wait --for=condition=Ready node/m0
  wait_for "$dir/log/coredns.log" curl --fail --noproxy '*' "http://$host_address:8181/ready"
  wait_for "$dir/log/provisioner.log" kubectl get storageclass standard
  rm "$run/up.pid"
  trap - EXIT
}

print_variables() {
  echo "export PATH=$home/bin:\$PATH KUBECONFIG=$KUBECONFIG INSI_KUBE_HOST=$host_address"
  printf 'export %s=%q\n' INSI_KUBE_MACHINE "$here/machine.sh" \
    INSI_KUBE_DNS_STOP "${here@Q}/cluster.sh stop coredns" INSI_KUBE_DNS_START "${here@Q}/cluster.sh start coredns" \
    INSI_KUBE_KUBELET_RESTART "${here@Q}/cluster.sh stop kubelet && ${here@Q}/cluster.sh start kubelet" \
    INSI_KUBE_OUTAGE_BEGIN "${here@Q}/cluster.sh stop kube-apiserver" INSI_KUBE_OUTAGE_END "${here@Q}/cluster.sh start kube-apiserver"
}

down() { # Continues after errors, because the cluster may be incomplete.
  local part task
  set +e
  "$here/machine.sh" down
  for part in kubelet kube-proxy coredns provisioner kube-scheduler kube-controller-manager kube-apiserver etcd; do stop "$part"; done
  if is_running containerd; then
    for task in $(ctr_of "$dir" tasks list --quiet); do ctr_of "$dir" tasks delete --force "$task" &>/dev/null; done
  fi
  stop containerd
  kube-proxy --cleanup &>/dev/null
  iptables --delete "${forward_rule[@]}" 2>/dev/null
  for part in insi-pods insi-nodes; do ip link delete "$part" 2>/dev/null; done
  grep -oE " ($home|$run)/[^ ]*" /proc/mounts | sort -r | xargs -r umount --lazy
  remove_cgroup insi-m0
  rm -rf --one-file-system "$home" "$run"
}

[ $# -ge 2 ] || [ "$*" = down ] || usage
case $1 in
  up) up "$2" >&2; print_variables ;;
  lacking) lacking "$2" ;;
  load) require_cluster; docker save "${@:2}" | ctr_of "$dir" images import - ;;
  start | stop) require_cluster; "$1" "$2" ;;
  down) [ "$EUID" -eq 0 ] || fail 'This needs root.'; [ ! -e "$home" ] || down ;;
  *) usage ;;
esac
