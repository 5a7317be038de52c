# shellcheck shell=bash disable=SC2154
# The control plane and DNS. Its network namespace has the bridge that connects the nodes.

# One certificate serves everybody; one token is the administrator.
make_credentials() {
    local token
    token=$(openssl rand -hex 16)
    openssl req -x509 -newkey rsa:2048 -nodes -days 30 -subj /CN=cluster -keyout "$state/key" -out "$state/crt" \
        -addext "subjectAltName=IP:$hub,IP:$api_service,DNS:kubernetes.default.svc" 2> /dev/null
    echo "$token,admin,admin,system:masters" > "$state/tokens"
    kubectl config set-cluster local --server="$api" --certificate-authority="$state/crt"
    kubectl config set-credentials admin --token="$token"
    kubectl config set-context local --cluster=local --user=admin
    kubectl config use-context local
} > /dev/null

# serve_dns ADDRESS [SECONDS]: knows the cluster's names and no others. kubeadm 1.34 does not cache them; a plain "cache 30"
# does, denials too.
serve_dns() {
    [ "$1" = "$hub" ] || ip address replace "$1/$bits" dev hub
    cat > "$state/Corefile-$1" << END
.:53 {
    bind $1
    kubernetes cluster.local {
        kubeconfig $KUBECONFIG
        ttl 30
    }
    template ANY ANY . {
        match ^[^.]+\.([^.]+\.)?$
        rcode NXDOMAIN
        fallthrough
    }
    ${2:+cache $2}
    loadbalance
}
END
    exec coredns -conf "$state/Corefile-$1"
}

control_plane() {
    local node
    confine control
    export GOGC=400 # Trades memory for CPU time.
    ip link add hub type bridge
    ip address add "$hub/$bits" dev hub
    ip link set hub up
    daemon etcd etcd --data-dir "$state/etcd" --unsafe-no-fsync --log-level warn
    daemon apiserver kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address="$hub" --advertise-address="$hub" \
        --tls-cert-file="$state/crt" --tls-private-key-file="$state/key" --token-auth-file="$state/tokens" \
        --authorization-mode=RBAC --service-cluster-ip-range="$services" --kubelet-preferred-address-types=InternalIP \
        --feature-gates=SizeBasedListCostEstimate=false \
        --service-account-issuer=https://kubernetes.default.svc --service-account-key-file="$state/key" \
        --service-account-signing-key-file="$state/key"
    retry 180 kubectl get --raw /readyz
    daemon controller-manager kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 \
        --root-ca-file="$state/crt" --service-account-private-key-file="$state/key" --flex-volume-plugin-dir="$state/flex" \
        --pvclaimbinder-sync-period=2m
    daemon scheduler kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
    daemon coredns "$self" "$dir" dns "$hub"
    for node in $(seq "$1"); do
        isolate "node-$node" _node "$node"
        ip link add "node-$node" type veth peer name eth0 netns "$(< "$state/node-$node.pid")"
        ip link set "node-$node" master hub up
        route_to_node "$node"
    done
    ip route add "$services" via "${machines}11"
    stay
}

# A default storage class of 80 local volumes on each node.
volumes() {
    local node number
    echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "local", "annotations":
        {"storageclass.kubernetes.io/is-default-class": "true"}}, "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer"}'
    for node in $(seq "$1"); do
        for number in {1..80}; do
            mkdir -p "$state/volumes/$node-$number"
            cat << END
{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "$node-$number"}, "spec": {"capacity": {"storage": "1Gi"},
 "accessModes": ["ReadWriteOnce"], "storageClassName": "local", "local": {"path": "$state/volumes/$node-$number"},
 "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions":
   [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node-$node"]}]}]}}}}
END
        done
    done
}
