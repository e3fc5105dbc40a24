#!/bin/bash
# Installs ZooKeeper on a Debian machine, whose address is ADDRESS. MACHINES are the
# addresses of all that run it.
set -euo pipefail

apt-get update
apt-get install -y --no-install-recommends zookeeper

{
	echo "dataDir=/var/lib/zookeeper"
	echo "clientPort=2181"
	echo "tickTime=2000"
	echo "initLimit=10"
	echo "syncLimit=5"
	echo "admin.enableServer=false"
	echo "autopurge.purgeInterval=24"
	echo "forceSnapshotSync=true" # Debian's version can otherwise lose writes in an election (ZOOKEEPER-4785)
	number=0
	for machine in $MACHINES; do
		number=$((number + 1))
		echo "server.$number=$machine:2888:3888"
		if [ "$machine" = "$ADDRESS" ]; then
			echo $number >/etc/zookeeper/conf/myid
		fi
	done
} >/etc/zookeeper/conf/zoo.cfg

# Debian's init script does not restart a server that has crashed.
cat >/etc/systemd/system/zookeeper.service <<'END'
[Unit]
Description=ZooKeeper
Wants=network-online.target
After=network-online.target

[Service]
User=zookeeper
ExecStart=sh -c '. /etc/zookeeper/conf/environment; exec $$JAVA $$JAVA_OPTS -cp "$$CLASSPATH" "$$ZOOMAIN" "$$ZOOCFG"'
SuccessExitStatus=143
Restart=always
RestartSec=5

[Install]
WantedBy=multi-user.target
END
systemctl daemon-reload
systemctl enable zookeeper
systemctl restart zookeeper
