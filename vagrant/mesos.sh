#!/bin/bash
# Installs a Mesos master, an agent and Docker on a Debian 12 machine, whose address is ADDRESS. MACHINES are the
# addresses of all masters, which run ZooKeeper too. Mesos is clusterd's package, or the file MESOS_PACKAGE.
set -euo pipefail

clusterd=1.11.0-0.9.0.debian12
install_packages() { apt-get install -y --no-install-recommends "$@"; }

# Debian's Docker, because Docker 28.2 and 29 omit fields that some versions of clusterd expect. Agents pull with curl.
install_packages docker.io apparmor ca-certificates curl libsasl2-modules libunwind8
if [ -n "${MESOS_PACKAGE:-}" ]; then
	install_packages "$MESOS_PACKAGE"
else
	echo "deb [signed-by=/usr/share/keyrings/aventer.asc] http://rpm.aventer.biz/Debian/ bookworm main" \
		>/etc/apt/sources.list.d/aventer.list
	if ! { curl -fsSL https://www.aventer.biz/assets/support_aventer.asc -o /usr/share/keyrings/aventer.asc &&
		apt-get update && install_packages "aventer-mesos=$clusterd"; }; then
		rm /etc/apt/sources.list.d/aventer.list
		echo "Cannot install clusterd $clusterd from its maintainer's repository. Build its package as" \
			"https://github.com/m3scluster/clusterd describes, and set MESOS_PACKAGE to that file." >&2
		exit 1
	fi
	apt-mark hold aventer-mesos
fi

zk=zk://${MACHINES// /:2181,}:2181/mesos
quorum=$(($(wc -w <<<"$MACHINES") / 2 + 1))

# Each file is a flag.
options() { # options master|agent NAME=VALUE...
	mkdir -p "/etc/mesos-$1" "/var/lib/mesos/$1"
	for option in ip="$ADDRESS" hostname="$ADDRESS" work_dir="/var/lib/mesos/$1" "${@:2}"; do
		echo "${option#*=}" >"/etc/mesos-$1/${option%%=*}"
	done
}
options master zk="$zk" quorum="$quorum"
# After its restart, an agent kills the executors that do not reconnect in time. The default is 2 seconds.
options agent master="$zk" executor_reregistration_timeout=15secs

# Limits. With cgroups v2, an agent without agent_subsystems aborts at its first container, and one with systemd
# support does not start. Tasks survive a restart of the agent without that, since their cgroups are outside its unit.
# With cgroups v1, add cgroups/cpuset, or a JVM in an image does not see its memory limit.
options agent launcher=linux agent_subsystems=cpu,memory systemd_enable_support=false \
	enforce_container_disk_quota=true \
	isolation=cgroups/cpu,cgroups/mem,disk/du,filesystem/linux,namespaces/pid,docker/runtime

# Images. The timeout includes the pull. Tasks must not read the images and containers of others.
options agent containerizers=docker,mesos image_providers=docker docker_store_dir=/var/lib/mesos/images \
	executor_registration_timeout=5mins
install -d -m 700 /var/lib/mesos/images /var/lib/mesos/agent/provisioner

# Without these, clusterd's own executor for Docker crashes, which `perigee image warm` uses.
options agent network_cni_config_dir=/etc/mesos-cni network_cni_plugins_dir=/usr/lib/cni
mkdir -p /etc/mesos-cni /usr/lib/cni

# clusterd 0.9.0 does not enable the controllers for its containers, and no version keeps them from swapping.
mkdir -p /etc/systemd/system/mesos-agent.service.d
cat >/etc/systemd/system/mesos-agent.service.d/perigee.conf <<'END'
[Unit]
Wants=docker.service
After=docker.service

[Service]
ExecStartPre=sh -ec 'cd /sys/fs/cgroup; mkdir -p mesos; echo +cpu +memory | tee cgroup.subtree_control mesos/cgroup.subtree_control'
ExecStartPre=-sh -c 'echo 0 >/sys/fs/cgroup/mesos/memory.swap.max'
END

systemctl daemon-reload
systemctl enable docker mesos-master mesos-agent
systemctl restart mesos-master mesos-agent
