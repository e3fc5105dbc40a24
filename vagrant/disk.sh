#!/bin/bash
# Builds the bootable disk image of a Debian 12 machine from Debian's archive, whose signatures apt verifies. The user
# vagrant logs in with the SSH key in the file KEY. It runs on Debian, as root.
#
#   vagrant/disk.sh IMAGE KEY
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

# The provisioning scripts install these too. Here, they are downloaded once for all machines.
preinstalled=zookeeper,docker.io,apparmor,libsasl2-modules,libunwind8,ca-certificates,curl,pex,haproxy,prometheus
system=systemd-sysv,systemd-timesyncd,udev,dbus,ifupdown,isc-dhcp-client,iproute2,netbase
system+=,openssh-server,sudo,rsync,e2fsprogs,zstd
arch=$(dpkg --print-architecture)

tools=(mmdebstrap mtools fdisk e2fsprogs debian-archive-keyring)
[ "$arch" != amd64 ] || tools+=(syslinux)
if [ -n "${IN_CONTAINER:-}" ]; then
	apt-get update -qq && apt-get install -y -qq --no-install-recommends "${tools[@]}"
elif ! dpkg --status "${tools[@]}" >/dev/null 2>&1; then
	echo "Install the tools for building a disk image: sudo apt-get install --no-install-recommends ${tools[*]}" >&2
	exit 1
fi

configure() {
	chroot "$1" sh -e <<-'END'
		useradd --create-home --shell /bin/bash vagrant
		echo 'vagrant ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/vagrant
		install -d -m 700 -o vagrant /home/vagrant/.ssh
		install -m 600 -o vagrant /key /home/vagrant/.ssh/authorized_keys
		echo debian >/etc/hostname
		printf '127.0.0.1 localhost\n127.0.1.1 debian\n' >/etc/hosts
		printf 'auto lo eth0\niface lo inet loopback\niface eth0 inet dhcp\n' >/etc/network/interfaces
		systemctl --quiet disable docker docker.socket containerd haproxy prometheus apt-daily.timer
		rm /key /etc/dpkg/dpkg.cfg.d/99mmdebstrap
		: >/etc/resolv.conf
	END
}

# pack writes a boot partition and the root file system. That needs no loop device, so it works in a container.
pack() {
	local root=$1 disk=$2 boot=$2@@1M options='root=LABEL=root rw net.ifnames=0 console=tty0 console=ttyS0 quiet'
	truncate -s 20G "$disk"
	printf '1MiB,255MiB,ef,*\n256MiB,,83\n' | sfdisk --quiet "$disk"
	mformat -i "$boot" -F -T $((255 * 2048)) -H 2048
	mcopy -i "$boot" "$root"/boot/vmlinuz-* ::linux
	mcopy -i "$boot" "$root"/boot/initrd.img-* ::initrd
	if [ "$arch" = amd64 ]; then
		echo "default linux initrd=initrd $options" | mcopy -i "$boot" - ::syslinux.cfg
		syslinux --offset $((1 << 20)) --install "$disk"
		dd if=/usr/lib/SYSLINUX/mbr.bin of="$disk" conv=notrunc status=none
	else
		mmd -i "$boot" ::EFI ::EFI/BOOT ::loader ::loader/entries
		mcopy -i "$boot" "$root"/usr/lib/systemd/boot/efi/systemd-bootaa64.efi ::EFI/BOOT/BOOTAA64.EFI
		printf 'linux /linux\ninitrd /initrd\noptions %s\n' "$options" | mcopy -i "$boot" - ::loader/entries/debian.conf
	fi
	mkfs.ext4 -q -L root -d "$root" -E offset=$((256 << 20)) "$disk" 19G
}

root=$(mktemp -d -p /var/tmp)
trap 'rm -rf --one-file-system "$root" "$1.new"' EXIT
chmod 755 "$root"
mmdebstrap --variant=minbase --dpkgopt=force-unsafe-io --format=directory \
	--include="linux-image-$arch,systemd-boot-efi,$system,$preinstalled" bookworm "$root"
cp "$2" "$root/key"
configure "$root"
rm -f "$1.new"
pack "$root" "$1.new"
mv "$1.new" "$1"
