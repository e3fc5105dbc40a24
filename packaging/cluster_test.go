package packaging_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/packaging/machine"
)

// standIn returns a package that runs devcluster instead of Mesos.
func standIn(t *testing.T) string {
	dir := t.TempDir()
	require.NoError(t,
		program.Build("..", map[string]string{
			filepath.Join(dir, "package/usr/bin/mesos-master"): "./packaging/standin",
		}))
	run(t, `cd "$0/package" && ln usr/bin/mesos-master usr/bin/mesos-agent && mkdir -p DEBIAN usr/lib/systemd/system
printf 'Package: mesos\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: stands in for Mesos\n' >DEBIAN/control
for program in mesos-master mesos-agent; do
	printf "[Service]\nExecStart=/usr/bin/$program\nRestart=always\nKillMode=process\n[Install]\nWantedBy=multi-user.target\n" \
		>usr/lib/systemd/system/$program.service
done
dpkg-deb -b -Znone . ../mesos.deb`, dir)
	return filepath.Join(dir, "mesos.deb")
}

// testCluster sets up three machines as vagrant/ does, deploys a PEX, and switches off the machine of the
// leader.
func testCluster(t *testing.T, built string) {
	const bridge, machines = "perigee-test", "192.168.56.11 192.168.56.12 192.168.56.13"
	run(t, `[ -e "/sys/class/net/$0" ] || ip link add "$0" type bridge; ip link set "$0" up`, bridge)
	t.Cleanup(func() { run(t, `ip link del "$0"`, bridge) })
	run(t, "cd ../vagrant && vagrant validate --ignore-provider")

	share := []string{
		"--network-bridge=" + bridge, "--bind-ro=" + standIn(t) + ":/tmp/mesos.deb",
		"--bind-ro=" + built + ":/perigee/build/release",
	}
	for _, dir := range []string{"vagrant", "examples"} {
		path, err := filepath.Abs(filepath.Join("..", dir))
		require.NoError(t, err)
		share = append(share, "--bind-ro="+path+":/perigee/"+dir)
	}
	addresses := strings.Fields(machines)
	all := map[string]*machine.Machine{}
	for i, address := range addresses {
		m := machine.Start(t, fmt.Sprint("m", i+1), share...)
		m.Run(fmt.Sprintf("printf '[Match]\nName=host0\n[Network]\nAddress=%s/24\n"+
			"' >/etc/systemd/network/10-host0.network && systemctl start systemd-networkd", address))
		// These machines are containers, without a Docker engine or cgroups of their own. e2e/vm has both.
		m.Run(`cd /etc/systemd/system; mkdir -p docker.service.d mesos-agent.service.d
printf '[Service]\nExecStartPre=\n' >mesos-agent.service.d/test.conf
printf '[Unit]\nConditionVirtualization=!container\n' >docker.service.d/test.conf`)
		all[address] = m
	}
	provision := func(script string, addresses ...string) {
		var done sync.WaitGroup
		for _, address := range addresses {
			done.Go(func() {
				output, err := all[address].Try(
					fmt.Sprintf("ADDRESS=%s MACHINES='%s' MESOS_PACKAGE=/tmp/mesos.deb ACCESS=open /perigee/vagrant/%s",
						address, machines, script))
				if err != nil {
					t.Errorf("%s on %s: %v\n%s", script, address, err, output)
				}
			})
		}
		done.Wait()
		require.False(t, t.Failed())
	}
	for _, script := range []string{"zookeeper.sh", "mesos.sh", "perigee.sh", "example.sh"} {
		provision(script, addresses...)
	}
	provision("router.sh", addresses[0])

	first := all[addresses[0]]
	const get = `python3 -c 'import sys, urllib.request as u; print(u.urlopen(sys.argv[1]).read().decode())' `
	first.Run("until perigee status; do sleep 0.1; done")
	first.Run("perigee deploy --yes /perigee/examples/hello.yaml")
	first.Run("until " + get + "http://192.168.56.11:8000; do sleep 0.1; done")
	require.Contains(t, first.Run(get+"http://192.168.56.11/ui"), "Perigee")
	// Prometheus has no targets for a few seconds after it starts.
	first.Run("until " + get +
		"http://192.168.56.11:9090/api/v1/targets | grep http://192.168.56.12:7300/metrics/tasks; do sleep 0.1; done")

	// Each upgrade must be complete before the next machine is upgraded.
	for _, address := range addresses {
		all[address].Run("apt-get install -y --reinstall /perigee/build/release/*.deb")
		require.Regexp(t, `(?s)leader.*standby.*standby`, all[address].Run("perigee scheduler list"))
	}
	require.Contains(t, first.Run("perigee status"), "2/2 ready")

	// Switch off the machine with the leading scheduler, which must not run the task.
	var lost string
	for _, address := range addresses[1:] {
		if !strings.Contains(first.Run("perigee agent list"), address) {
			lost = address
		}
	}
	first.Run(`until perigee scheduler list | grep -q "` + lost +
		`.*leader"; do perigee scheduler step-down || sleep 0.1; done`)
	all[lost].Kill()
	first.Run("until perigee scale web/devel/hello 3; do sleep 0.1; done; until perigee status | grep 3/3; " +
		"do sleep 0.1; done")
	first.Run(get + "http://192.168.56.11:8000")
	first.Run(get + "http://192.168.56.11/ui")

	// The instances of a lost machine stay in HAProxy's list until Mesos notices. Requests must go to the others.
	first.Run("systemctl stop perigee-endpoints; perigee scale web/devel/hello 1")
	first.Run("until perigee status | grep ' 1 task on agents'; do sleep 0.1; done")
	first.Run("for request in $(seq 20); do curl -fsS http://192.168.56.11:8000; done")
}
