#!/bin/bash
# Installs a Perigee scheduler from the package in this repository's build/release on a Debian
# machine, whose address is ADDRESS. MACHINES are the addresses of all that run ZooKeeper.
# ACCESS=open lets everyone do everything. The machines' network must be private: the API has no TLS, and the
# journal no password.
set -euo pipefail
cd "${PERIGEE:-/perigee}"

apt-get install -y --no-install-recommends --allow-downgrades -o Dpkg::Options::=--force-confold \
	"$PWD"/build/release/perigee_*_"$(dpkg --print-architecture)".deb

zk=zk://${MACHINES// /:2181,}:2181
sed -i /etc/perigee/perigee.yaml \
	-e "s|master: 127.0.0.1:5050 |master: $zk/mesos |" \
	-e "s|url: file:///var/lib/perigee/journal |url: $zk/perigee |" \
	-e "s|# public_url: .*|public_url: http://$ADDRESS:7300|" \
	-e "s|plain_http: first_job|plain_http: allow|" \
	-e "s|# credentials: .*|allow_open: true|" \
	-e "s|mode: token|mode: ${ACCESS:-token}|"

# Once, when ZooKeeper runs on most machines. Schedulers wait for it.
if [ "$ADDRESS" = "${MACHINES##* }" ]; then
	runuser -u perigee -- perigee state create
fi
systemctl enable perigee
systemctl restart --no-block perigee
