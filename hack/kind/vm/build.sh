#!/bin/bash
# Build the kernel, initramfs and disk of a Debian 13 guest. Its Kubernetes files come from the offline node image.
#
# Usage: build.sh NODE_IMAGE DIRECTORY    called by ../offline/run.sh
set -euo pipefail

node_image=$1 directory=$2
work=$(mktemp -d "$OFFLINE_CACHE/build.XXXXXX")
trap 'buildah rm --all >/dev/null; rm -rf --one-file-system "$work"' EXIT
root=$work/root

# A small, lightly compressed initramfs saves time under emulation.
mkdir -p "$root/etc/initramfs-tools/conf.d" "$root/usr/share/initramfs-tools/modules.d"
printf '%s\n' MODULES=list COMPRESS=lz4 RESUME=none FSTYPE=ext4 >"$root/etc/initramfs-tools/conf.d/guest"
printf '%s\n' virtio_pci virtio_blk ext4 >"$root/usr/share/initramfs-tools/modules.d/guest"
mmdebstrap --quiet --variant=apt --skip=check/empty --dpkgopt='path-exclude=/usr/share/'{doc,man,locale}'/*' \
  --include=linux-image-amd64,initramfs-tools,lz4,e2fsprogs,systemd-sysv,udev,dbus,libpam-systemd,polkitd \
  --include=ifupdown,iproute2,iptables,conntrack,ethtool,procps,openssh-server,sudo,rsync,tmux \
  --include=nfs-kernel-server,samba,nginx-light,busybox-static,cron,tzdata \
  --include=containerd,runc,containernetworking-plugins trixie "$root"

node=$(buildah mount "$(buildah from "$node_image")")
tar -C "$node" -c usr/bin/{kubeadm,kubelet,pod-network} etc/containerd/config.toml | tar -C "$root" -x
# kind configures a cgroup root that only a node in a container has. ../guest.py imports the images.
sed -E '/^(ExecStartPre|Slice|Delegate)=/d; s|--oom-score-adj=0|--cgroup-root=/|' \
  "$node/etc/systemd/system/kubelet.service" >"$root/etc/systemd/system/kubelet.service"

echo vm-1 >"$root/etc/hostname"
printf '%s\n' '127.0.0.1 localhost' '10.89.0.200 vm-1' >"$root/etc/hosts"
echo 'nameserver 10.89.0.1' >"$root/etc/resolv.conf"
printf '%s\n' '/dev/vda / ext4 defaults 0 1' '/dev/vdb /var/lib/containerd ext4 defaults 0 0' >"$root/etc/fstab"
cat >"$root/etc/network/interfaces.d/eth0" <<END
auto eth0
iface eth0 inet static
  address 10.89.0.200/24
  gateway 10.89.0.1
  post-up pod-network 10.89.0.200
END
tr -d - </proc/sys/kernel/random/uuid >"$root/etc/machine-id"
chroot "$root" systemctl --quiet enable kubelet
# Only the NAS scenario starts these servers.
chroot "$root" systemctl --quiet disable {nfs-server,nfs-blkmap,rpcbind,smbd,nmbd,nginx,cron}.service rpcbind.socket nfs-client.target
# These units are slow under emulation. user@0 would start whenever a test logs in.
chroot "$root" systemctl --quiet mask {user@0,modprobe@,e2scrub_reap,systemd-binfmt}.service {getty,timers}.target

mkdir "$work/guest"
ssh-keygen -q -t ed25519 -N '' -C tests -f "$work/guest/key"
install -D -m600 "$work/guest/key.pub" "$root/root/.ssh/authorized_keys"
echo "* $(cat "$root/etc/ssh/ssh_host_ed25519_key.pub")" >"$work/guest/known_hosts"
cp "$root"/{vmlinuz,initrd.img} "$work/guest/"
mkfs.ext4 -q -d "$root" "$work/guest/disk" 8G
mv "$work/guest" "$directory"
