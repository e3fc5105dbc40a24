package vm

import (
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// cluster is a cluster of one machine.
type cluster struct {
	*guest
	image string
}

// kinds are the ways in which a task can run. Each has a batch job and a service.
var kinds = []string{"plain", "mesos", "docker"}

func TestVM(t *testing.T) {
	if !mesostest.Enabled() {
		t.Skip("needs real Mesos: make test-vm MESOS=DIR")
	}
	_, err := exec.LookPath("qemu-system-x86_64")
	require.NoError(t, err, "apt-get install --no-install-recommends qemu-system-x86")
	require.Zero(t, os.Geteuid(), "only root can build the machine's disk")
	registry := registrytest.Start(t)
	image, _ := registry.Push("tools:1", program.ImageWithCommands(t, "/bin/sh", "/bin/cat", "/bin/dd", "/bin/sleep"))
	c := cluster{newGuest(t, registry.Address), image}
	require.True(t, t.Run("Install", c.install))
	t.Run("Limits", c.limits)
	t.Run("Probes", c.probes)
	require.True(t, t.Run("Services", c.startServices))
	t.Run("Upgrade", c.upgrade)
	t.Run("PowerCut", c.powerCut)
}

func (c cluster) install(t *testing.T) {
	files := t.TempDir()
	onHost(t, `cp -r vagrant examples "$1"; chmod 755 "$1"
		e2e/vm/testdata/package-mesos "$2" "$1/mesos.deb"
		VERSION=v0.0.1 packaging/deb amd64 "$1/build/release"
		VERSION=v0.0.2 packaging/deb amd64 "$1/next"`, files, os.Getenv(mesostest.Variable))
	c.upload(t, files)
	c.run(t, `fallocate -l 1G /swap; chmod 600 /swap; mkswap /swap; swapon /swap
		: >/etc/apt/sources.list
		export ADDRESS=`+address+` MACHINES=`+address+` MESOS_PACKAGE=/perigee/mesos.deb ACCESS=open
		for script in zookeeper mesos perigee; do /perigee/vagrant/$script.sh; done`)
	c.await(t, "perigee agent list | grep -q "+address)
	t.Log(c.run(t, "runuser -u perigee -- perigee doctor --timeout 10m"))
	require.Equal(t, "0", c.run(t, "cat /sys/fs/cgroup/mesos/memory.swap.max"))
	c.run(t, "echo max >/sys/fs/cgroup/mesos/memory.swap.max") // executors must not depend on that
}

// deploy deploys a job of one kind, and returns its name.
func (c cluster) deploy(t *testing.T, kind, name, fields string) string {
	t.Helper()
	job := name + "/test/" + kind
	if kind != "plain" {
		fields += "\nimage: " + c.image + "\ncontainerizer: " + kind
	}
	c.run(t, "cat >job.yaml <<'END'\njob: "+job+"\nresources: {cpus: 0.1, memory: 64MiB}\n"+fields+
		"\nEND\nperigee deploy --yes job.yaml")
	return job
}

func (c cluster) limits(t *testing.T) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			job := c.deploy(t, kind, "batch", `kind: batch
retries: 0
max_running: 1
parameters: {do: {}}
command: eval "$PARAM_DO"`)
			run := func(command string) string { return "perigee run " + job + " -p 'do=" + command + "'" }
			limit := "cat /sys/fs/cgroup/memory.max"
			if kind == "plain" {
				limit = "cat /sys/fs/cgroup$(cut -d: -f3 /proc/self/cgroup)/memory.max"
			}
			require.Equal(t, "100663296", c.run(t, run(limit)+" --logs"), "with the executor's 32 MiB")
			c.run(t, "systemctl daemon-reload")
			c.run(t, run("dd if=/dev/zero of=/dev/shm/$PERIGEE_TASK bs=1M count=40")+" --count 3 --wait")
			require.Contains(t, c.run(t, "! "+run("dd if=/dev/zero of=/dev/null bs=250M count=1")+" --wait 2>&1"),
				"ran out of memory: it may use 64MiB")
		})
	}
}

func (c cluster) probes(t *testing.T) {
	t.Log(c.run(t, "perigee doctor --probe --timeout 10m --probe-image "+c.image))
}

func volumePath(kind string) string {
	if kind == "plain" {
		return "data"
	}
	return "/data"
}

func (c cluster) startServices(t *testing.T) {
	for _, kind := range kinds {
		c.deploy(t, kind, "service", `kind: service
volumes: [{name: data, path: `+volumePath(kind)+`, size: 10MiB}]
command: echo start | dd of=`+volumePath(kind)+`/starts oflag=append conv=notrunc,fsync && exec sleep 100000`)
	}
	c.requireStarts(t, "start")
}

// requireStarts reads from each service's volume how often it has started.
func (c cluster) requireStarts(t *testing.T, starts string) {
	t.Helper()
	for _, kind := range kinds {
		file := volumePath(kind) + "/starts"
		require.Equal(t, starts, c.run(t, "perigee exec service/test/"+kind+"/0 -- cat "+file), kind)
	}
}

// awaitServices waits until the scheduler reaches a task of each service that has written to its volume.
func (c cluster) awaitServices(t *testing.T) {
	t.Helper()
	for _, kind := range kinds {
		c.await(t, "perigee exec service/test/"+kind+"/0 -- sleep 0")
		c.await(t, "perigee status service/test/"+kind+" | grep -q '1/1 ready'")
	}
}

func (c cluster) upgrade(t *testing.T) {
	c.run(t, "docker container prune --force") // the agent would inspect each of them
	c.run(t, "apt-get install -y /perigee/next/*.deb; systemctl restart mesos-agent")
	require.Contains(t, c.run(t, "perigee scheduler list"), "v0.0.2")
	c.awaitServices(t)
	c.requireStarts(t, "start")
}

func (c cluster) powerCut(t *testing.T) {
	c.cutPower(t)
	c.boot(t)
	c.awaitServices(t)
	c.requireStarts(t, "start\nstart")
	require.NotContains(t, c.run(t, "perigee status"), "abandon")
	c.run(t, "systemctl kill --signal KILL zookeeper")
	c.await(t, "systemctl show zookeeper | grep -qx NRestarts=1")
}
