# shellcheck shell=bash disable=SC2154
# A node: containerd, the kubelet and kube-proxy.

route_to_node() {
    ip route replace "$(pods_of "$1")" via "${machines}1$1"
}

node() {
    local home=$state/node-$1 address=${machines}1$1 other setting
    confine "node-$1"
    # On a busy machine the control plane should wait, not the pods.
    echo 8192 > "$(ls /sys/fs/cgroup/cpu*/cpu.shares)"
    mkdir -p "$home"/{lib,log,cni}
    mount --bind "$home/lib" /var/lib
    mount --bind "$home/log" /var/log
    # The kubelet insists on these values. Plain files show them to it, and the machine keeps its own.
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        echo "${setting#*=}" > "/run/$(basename "${setting%=*}")"
        mount --bind "/run/$(basename "${setting%=*}")" "/proc/sys/${setting%=*}"
    done
    mount --make-rshared /
    retry 30 ip link set eth0 up
    ip address add "$address/$bits" dev eth0
    ip route add default via "$hub"
    for other in {1..9}; do
        [ "$other" = "$1" ] || route_to_node "$other"
    done
    cat > "$home/cni/pods.conflist" << END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isDefaultGateway": true,
  "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "$(pods_of "$1")"}}]}
END
    cat > "$home/containerd.toml" << END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.btrfs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:1"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {bin_dir = "$(dirname "$(find "$dir/env" -name host-local -type f -print -quit)")", conf_dir = "$home/cni"}
END
    cat > "$home/kubelet.yaml" << END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
featureGates: {KubeletInUserNamespace: true}
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
cgroupDriver: cgroupfs
clusterDNS: ["$hub"]
clusterDomain: cluster.local
resolvConf: ""
volumePluginDir: $home/flex
failSwapOn: false
oomScoreAdj: 0
localStorageCapacityIsolation: false
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
END
    daemon "containerd-$1" containerd --config "$home/containerd.toml" --log-level warn
    retry 60 ctr version
    ctr --namespace k8s.io images import "$state/pause.tar"
    daemon "kubelet-$1" kubelet --config "$home/kubelet.yaml" --kubeconfig "$KUBECONFIG" --node-ip "$address" \
        --housekeeping-interval 60s
    daemon "kube-proxy-$1" kube-proxy --kubeconfig "$KUBECONFIG" --cluster-cidr "$pods" --oom-score-adj 0 \
        --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
    stay
}
