#!/bin/bash
# Installs HAProxy and Prometheus on a Debian machine that has Perigee. HAProxy serves the
# schedulers at port 80 and the service web/devel/hello at port 8000, and Prometheus has its
# page at port 9090. MACHINES are the addresses of the schedulers. Where they require tokens, TOKEN
# is one of a viewer of all teams.
set -euo pipefail
cd "${PERIGEE:-/perigee}"

apt-get install -y --no-install-recommends haproxy prometheus

install examples/haproxy/reload /etc/haproxy/reload
touch /etc/haproxy/hello.cfg
echo 'EXTRAOPTS="-S /run/haproxy-master.sock -f /etc/haproxy/hello.cfg"' >/etc/default/haproxy
{
	cat <<-'END'
		global
		    user haproxy
		    group haproxy
		defaults
		    mode http
		    timeout connect 2s
		    timeout client 60s
		    timeout server 60s
		    option redispatch
		    option idle-close-on-response
		frontend schedulers
		    bind :80
		    default_backend schedulers
		frontend hello
		    bind :8000
		    # An expression, because the backend does not exist before the first deploy.
		    use_backend %[str(web_devel_hello_http)]
		backend schedulers
		    option httpchk GET /healthz
		    default-server inter 1s fall 2 on-marked-down shutdown-sessions
	END
	# Prefer a ready scheduler. Without ZooKeeper none is, but each still serves its last state.
	for machine in $MACHINES; do
		echo "    use-server $machine if { srv_is_up(ready/$machine) }"
		echo "    server $machine $machine:7300 check"
	done
	echo "backend ready"
	echo "    option httpchk GET /readyz"
	for machine in $MACHINES; do
		echo "    server $machine $machine:7300 check inter 1s fall 2"
	done
} >/etc/haproxy/haproxy.cfg

# Each program gets a file with the token that only it can read.
install -d -m 755 /etc/perigee
install -m 600 /dev/null /etc/perigee/router.env
install -m 600 -o prometheus /dev/null /etc/prometheus/perigee-token
authorization=
if [ -n "${TOKEN:-}" ]; then
	echo "PERIGEE_TOKEN=$TOKEN" >/etc/perigee/router.env
	echo "$TOKEN" >/etc/prometheus/perigee-token
	authorization="authorization: {credentials_file: /etc/prometheus/perigee-token}"
fi

cat >/etc/systemd/system/perigee-endpoints.service <<'END'
[Unit]
Description=Tells HAProxy where web/devel/hello serves
After=haproxy.service

[Service]
EnvironmentFile=/etc/perigee/router.env
ExecStart=/usr/bin/perigee endpoint list web/devel/hello --watch --template haproxy-servers \
    --file /etc/haproxy/hello.cfg --exec '/etc/haproxy/reload /run/haproxy-master.sock'
Restart=always
RestartSec=5

[Install]
WantedBy=multi-user.target
END

targets=${MACHINES// /:7300, }:7300
cat >/etc/prometheus/prometheus.yml <<END
scrape_configs:
  - job_name: schedulers
    $authorization
    static_configs: [{targets: [$targets]}]
  - job_name: tasks
    metrics_path: /metrics/tasks
    $authorization
    static_configs: [{targets: [$targets]}]
END

systemctl daemon-reload
systemctl enable haproxy prometheus perigee-endpoints
systemctl restart haproxy prometheus perigee-endpoints
