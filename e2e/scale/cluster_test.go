package scale

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// mesosArgument makes the test binary run devcluster. In a process of its own, its garbage collector does not delay the
// requests that are being timed.
const mesosArgument = "simulate-mesos"

func TestMain(m *testing.M) {
	if len(os.Args) == 4 && os.Args[1] == mesosArgument {
		fmt.Fprintln(os.Stderr, runMesos(os.Args[2], os.Args[3]))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

func runMesos(dir, agents string) error {
	n, err := strconv.Atoi(agents)
	if err != nil {
		return err
	}
	debug.SetGCPercent(300) // leaves more CPU time to the scheduler
	options := devcluster.Options{Dir: dir, Listen: "127.0.0.1:0", Ephemeral: true}
	for i := range n {
		options.Agents = append(options.Agents, devcluster.AgentOptions{
			Resources:  "cpus:32;mem:65536;disk:1000000;ports:[31000-31999]",
			Attributes: fmt.Sprintf("zone:z%d;rack:r%d", i%3, i/40),
			Simulated:  &devcluster.Simulation{Starting: true, Report: reportSandbox},
		})
	}
	cluster, err := devcluster.Open(options)
	if err != nil {
		return err
	}
	fmt.Println("master", cluster.MasterAddr())
	return cluster.Run(context.Background())
}

// reportSandbox returns the part of the executor's api.Report that a scheduler stores for each task.
func reportSandbox(agent, executor, container string) []byte {
	const master = "5d3c0f6e-8a41-4b7e-9c52-1f0e6a7d3b94"
	return []byte(`{"phase":"run","sandbox":"/var/lib/mesos/slaves/` + master + "-" + agent + "/frameworks/" + master +
		"-0000/executors/" + executor + "/runs/" + container + `"}`)
}

// cluster is a Mesos and a journal, for which schedulers can be started.
type cluster struct {
	testing.TB
	dir, perigee    string
	master, journal string
}

func newCluster(t testing.TB, perigee string, agents int, inZooKeeper bool) *cluster {
	t.Helper()
	c := &cluster{TB: t, dir: t.TempDir(), perigee: perigee}
	c.journal = "file://" + filepath.Join(c.dir, "journal")
	if inZooKeeper {
		s, err := zktest.Start(t.TempDir(), zktest.Options{Sync: true, Tick: 2 * time.Second, Heap: 2048,
			GC: []string{"-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-Xms2g", "-Xmn32m", "-XX:+AlwaysPreTouch"}})
		testenv.Require(t, err)
		t.Cleanup(s.Close)
		c.journal = "zk://" + s.Address + "/perigee"
	}
	self, err := os.Executable()
	require.NoError(t, err)
	mesos := c.start("mesos", mesosNiceness, self, mesosArgument, filepath.Join(c.dir, "mesos"), strconv.Itoa(agents))
	c.master = c.awaitOutput(mesos, "master ")
	return c
}

// Clients, ZooKeeper, schedulers and Mesos would each have their own machines. Here, those that a write waits for get
// the CPU first.
const schedulerNiceness, mesosNiceness = "8", "13"

// formerLeaderNiceness lets a former leader go last. It discards its core and prepares for the next takeover, which
// with a million tasks would take both cores from its successor and from Mesos for seconds.
const formerLeaderNiceness = 19

func (c *cluster) start(name, niceness string, command ...string) *program.Process {
	c.Helper()
	p, err := program.Start(c.dir, name, "nice", append([]string{"-n", niceness}, command...)...)
	require.NoError(c, err)
	c.Cleanup(func() { require.NoError(c, p.End(context.Background(), syscall.SIGKILL)) })
	return p
}

// awaitOutput waits for a line that contains before, and returns the rest of the line.
func (c *cluster) awaitOutput(p *program.Process, before string) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), phaseTimeout)
	defer cancel()
	line, err := p.Stdout.Await(ctx, before)
	require.NoError(c, err, p.Stderr)
	_, rest, _ := strings.Cut(line, before)
	return rest
}

const phaseTimeout = 30 * time.Minute

// await polls until a condition holds.
func (c *cluster) await(what string, interval time.Duration, holds func() bool) {
	c.Helper()
	ticks, timeout := time.Tick(interval), time.After(phaseTimeout)
	for !holds() {
		select {
		case <-ticks:
		case <-timeout:
			c.Fatalf("timed out waiting until %s", what)
		}
	}
}
