# Configuration of the scheduler. `perigee scheduler --print-config` prints all settings with
# their defaults; `systemctl restart perigee` applies a change.

cluster: perigee

mesos:
  master: 127.0.0.1:5050    # with ZooKeeper: zk://z1:2181,z2:2181,z3:2181/mesos
  # principal: perigee      # if Mesos requires credentials
  # secret: ...
  user: root                # of executors, so that each team and stage has its own user

# Where the state is. Several schedulers share one in ZooKeeper; a single one can keep its own here.
journal:
  url: file:///var/lib/perigee/journal    # with ZooKeeper: zk://z1:2181,z2:2181,z3:2181/perigee
  # credentials: perigee:...              # ZooKeeper needs a user and password of your choice

api:
  listen: :7300
  # Without TLS, tokens work only on this machine, and agents can run jobs that need no secrets.
  plain_http: first_job
  # tls: {cert: /etc/perigee/cert.pem, key: /etc/perigee/key.pem}
  # How agents, users and other schedulers reach this machine, by default at its host name:
  # public_url: https://scheduler-1.example.com:7300
  # The load balancer of several schedulers:
  # cluster_url: https://perigee.example.com:7300

# `perigee token init --save` creates the first token.
access:
  mode: token
