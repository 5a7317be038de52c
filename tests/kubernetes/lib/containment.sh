# shellcheck shell=bash disable=SC2154
# Runs parts of a script as process 1 of network, mount, process and cgroup namespaces of their own. Machine-wide sysctls are
# read-only in them, and they have no route out. The script sets `self` (its path), `dir` and `state` (a directory).

fail() {
    echo "$*" >&2
    exit 1
}

# retry SECONDS COMMAND...
retry() {
    local end=$((SECONDS + $1))
    shift
    until "$@" > /dev/null 2>&1; do
        [ $SECONDS -lt $end ] || fail "timed out: $*; see $state/log"
        sleep 1
    done
}

# daemon LOG PROGRAM ARG...
daemon() {
    local name=$1
    shift
    setsid "$@" < /dev/null >> "$state/log/$name" 2>&1 &
}

# Makes a cgroup NAME below the caller's in every hierarchy, moves the caller there, and prints the directories.
descend() {
    local controllers path group
    while IFS=: read -r _ controllers path; do
        group=/sys/fs/cgroup/${controllers#name=}${path%/}/$1
        [ -n "$controllers" ] || continue
        mkdir -p "$group"
        if [ "$controllers" = cpuset ]; then
            cat "$group/../cpuset.cpus" > "$group/cpuset.cpus"
            cat "$group/../cpuset.mems" > "$group/cpuset.mems"
        fi
        echo $BASHPID > "$group/cgroup.procs"
        echo "$group"
    done <<< "$(< /proc/self/cgroup)"
}

# isolate NAME ARG...: starts "$self $dir ARG..." as process 1 of new namespaces, and saves its id as the caller sees it.
isolate() {
    local name=$1 parent
    shift
    [ -d /sys/fs/cgroup/memory ] || fail "only cgroup v1 is supported"
    (
        descend "k8s-$name-$(cksum <<< "$dir" | cut -d' ' -f1)" > "$state/$name.cgroups"
        exec setsid unshare --net --mount --uts --ipc --cgroup --pid --fork --mount-proc "$self" "$dir" "$@"
    ) < /dev/null >> "$state/log/$name" 2>&1 &
    parent=$!
    retry 20 pgrep -P $parent -f "$self $dir $1"
    pgrep -P $parent > "$state/$name.pid"
}

# The first steps of a process 1.
confine() {
    local path controllers
    hostname "$1"
    # Each network namespace has its own /proc/sys/net, so the others are covered one by one.
    for path in /proc/sys/*; do
        [ "$path" = /proc/sys/net ] || mount --bind -o ro "$path" "$path"
    done
    umount --lazy /sys
    mount -t sysfs -o ro sysfs /sys
    mount -t tmpfs tmpfs /sys/fs/cgroup
    for controllers in $(cut -d: -f2 /proc/self/cgroup); do
        mkdir "/sys/fs/cgroup/${controllers#name=}"
        mount -t cgroup -o "${controllers/#name=/none,name=}" cgroup "/sys/fs/cgroup/${controllers#name=}"
    done
    mount --bind "$state/resolv.conf" /etc/resolv.conf
    mount -t tmpfs tmpfs /run
    ip link set lo up
    sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.{all,default}.send_redirects=0
    [ ! -d /proc/sys/net/ipv6 ] || sysctl -qw net.ipv6.conf.all.forwarding=1 net.ipv6.conf.{all,default}.accept_dad=0
}

# Process 1 must stay, and collect orphans.
stay() {
    while :; do sleep 3600 & wait $! || true; done
}

# Ends what `isolate NAME` has started. The end of process 1 ends all processes, and with them the namespaces and their mounts.
dissolve() {
    local pid group
    pid=$(cat "$state/$1.pid" 2> /dev/null || true)
    if [ -n "$pid" ] && grep -qaF "$dir" "/proc/$pid/cmdline" 2> /dev/null; then
        kill -KILL "$pid"
        retry 120 test ! -e "/proc/$pid"
    fi
    [ -f "$state/$1.cgroups" ] || return 0
    while read -r group; do
        [ ! -d "$group" ] || retry 30 find "$group" -depth -type d -delete
    done < "$state/$1.cgroups"
}
