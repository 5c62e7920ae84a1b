# shellcheck shell=bash
# What the host's node and the machines have in common: addresses, certificates and configuration.
home=/var/lib/insi-testbed
pki=$home/pki
host_address=100.66.0.1
pod_range=100.64.0.0/16
pause_image=localhost/pause:1
export PATH=$home/bin:$PATH KUBECONFIG=$pki/admin.kubeconfig

fail() { echo "${0##*/}: $1" >&2; exit 1; }
print_help() { sed -n '1d; /^#/!q; s/^# \?//p' "$0"; }
usage() { print_help >&2; exit 2; }
if [ "${1:-}" = --help ]; then print_help; exit 0; fi
require_cluster() { [ -r "$KUBECONFIG" ] || fail 'This needs root, and a cluster from "cluster.sh up".'; }
ctr_of() { ctr --address "$1/containerd.sock" --namespace k8s.io "${@:2}"; } # NODE_DIRECTORY ARGUMENT...

wait_for() { # LOG COMMAND...
  local deadline=$((SECONDS + 120))
  until "${@:2}" &>/dev/null; do
    if [ "$SECONDS" -ge "$deadline" ]; then
      tail -n 20 "$1" >&2
      fail "\"${*:2}\" still fails after two minutes. Above is the end of $1."
    fi
    sleep 0.3
  done
}

new_key() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$pki/$1.key"; }

new_identity() { # NAME SUBJECT [ALTERNATIVE_NAMES]: writes a key, a certificate and a kubeconfig
  new_key "$1"
  openssl req -x509 -key "$pki/$1.key" -subj "$2" -CA "$pki/ca.crt" -CAkey "$pki/ca.key" -days 365 -out "$pki/$1.crt" \
    -addext basicConstraints=CA:FALSE -addext "subjectAltName=${3:-DNS:$1}"
  install -m 600 /dev/stdin "$pki/$1.kubeconfig" <<YAML
apiVersion: v1
kind: Config
clusters: [{name: testbed, cluster: {server: "https://$host_address:6443", certificate-authority: $pki/ca.crt}}]
users: [{name: $1, user: {client-certificate: $pki/$1.crt, client-key: $pki/$1.key}}]
contexts: [{name: testbed, context: {cluster: testbed, user: $1}}]
current-context: testbed
YAML
}

make_cgroup() { # NAME
  local root file
  if [ -e /sys/fs/cgroup/cgroup.controllers ]; then mkdir -p "/sys/fs/cgroup/$1"; return; fi
  for root in /sys/fs/cgroup/*/; do mkdir -p "$root$1"; done
  for file in cpuset.cpus cpuset.mems; do cat "/sys/fs/cgroup/cpuset/$file" >"/sys/fs/cgroup/cpuset/$1/$file"; done
}
remove_cgroup() { find /sys/fs/cgroup -ignore_readdir_race -depth -type d -path "*/$1*" -delete; }

configure_node() { # NUMBER ADDRESS: prepares the node mNUMBER. The host is m0.
  local name=m$1 dir=$home/m$1
  mkdir -p "$dir"/{cni,log,kubelet}
  make_cgroup "insi-$name"
  new_identity "$name" "/O=system:nodes/CN=system:node:$name" "IP:$2"
  cat >"$dir/containerd.toml" <<TOML
version = 2
root = "$dir/containerd"
state = "/run/insi-testbed/containerd"
[grpc]
  address = "$dir/containerd.sock"
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "$pause_image"
  netns_mounts_under_state_dir = true
  restrict_oom_score_adj = true # Not every host allows lowering it.
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/usr/lib/cni"
    conf_dir = "$dir/cni"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
TOML
  cat >"$dir/cni/pods.conflist" <<JSON
{"cniVersion": "1.0.0", "name": "insi-testbed", "plugins": [{
  "type": "bridge", "bridge": "insi-pods", "isGateway": true, "hairpinMode": true,
  "ipam": {
    "type": "host-local", "dataDir": "/run/insi-testbed/addresses",
    "ranges": [[{"subnet": "100.64.$1.0/24"}]], "routes": [{"dst": "0.0.0.0/0"}]
  }
}]}
JSON
  cat >"$dir/kubelet.yaml" <<YAML
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
address: $2
authentication: {x509: {clientCAFile: $pki/ca.crt}}
cgroupRoot: /insi-$name
clusterDNS: [$host_address]
clusterDomain: cluster.local
containerRuntimeEndpoint: unix://$dir/containerd.sock
evictionHard: {memory.available: 100Mi, nodefs.available: 1%}
failCgroupV1: false
failSwapOn: false
imageGCHighThresholdPercent: 100
podLogsDir: $dir/log/pods
resolvConf: /dev/null
tlsCertFile: $pki/$name.crt
tlsPrivateKeyFile: $pki/$name.key
volumePluginDir: $dir/volume-plugins
YAML
  cat >"$dir/kube-proxy.yaml" <<YAML
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
bindAddress: $2
clientConnection: {kubeconfig: $KUBECONFIG}
clusterCIDR: $pod_range
conntrack: {maxPerCore: 0, tcpEstablishedTimeout: 0s, tcpCloseWaitTimeout: 0s}
healthzBindAddress: 127.0.0.1:10256
hostnameOverride: $name
mode: iptables
YAML
}

forward_packets() {
  sysctl -qw net.ipv4.ip_forward=1
  [ -e /proc/sys/net/bridge ] || modprobe br_netfilter
  sysctl -qw net.bridge.bridge-nf-call-iptables=1
}
