# shellcheck shell=bash disable=SC2154
# Makes images without a registry.

# archive OUT.tar NAME:TAG ENTRYPOINT_JSON FILE...: programs go to /bin, directories keep their path. /tmp and /prometheus
# are writable. The user is `image_user`, or nobody.
archive() {
    local out=$1 tag=$2 entry=$3 work file
    shift 3
    work=$(mktemp -d -p "$state")
    local buildah=(buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs)
    install -D -t "$work/root/bin" "$(command -v busybox)"
    install -d -m 1777 "$work"/root/{tmp,prometheus}
    for file in "$@"; do
        if [ -d "$file" ]; then cp -rL --parents "$file" "$work/root"; else install -t "$work/root/bin" "$file"; fi
    done
    for file in $(ldd "$work"/root/bin/* 2> /dev/null | grep -oP '/\S+(?= \(0x)' | sort -u); do
        install -D "$file" "$work/root$file"
    done
    for file in $(busybox --list | grep -vx busybox); do
        ln -s busybox "$work/root/bin/$file"
    done
    printf 'FROM scratch\nCOPY root/ /\nUSER %s\nENTRYPOINT %s\n' "${image_user:-65534:65534}" "$entry" > "$work/Dockerfile"
    "${buildah[@]}" build --quiet --isolation chroot --tag "$tag" "$work" > /dev/null
    rm -f "$out"
    "${buildah[@]}" push --quiet "$tag" "docker-archive:$out:$tag"
    rm -rf "$work"
}
