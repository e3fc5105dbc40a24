package neighbor

import (
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
	operator "github.com/mesos/mesos-go/api/v1/lib/master"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
)

func TestMain(m *testing.M) {
	if code, ok := devcluster.RunHidden(); ok {
		os.Exit(code)
	}
	os.Exit(m.Run())
}

// startCluster returns the master of real Mesos if the tests run on it, or else of devcluster.
func startCluster(t *testing.T, agents ...mesostest.AgentOptions) string {
	if mesostest.Enabled() {
		return mesostest.New(t, mesostest.Options{Agents: agents}).Master()
	}
	opts := devcluster.Options{
		Dir: t.TempDir(), Listen: "127.0.0.1:0", Ephemeral: true, AllocationInterval: 50 * time.Millisecond,
	}
	for _, a := range agents {
		resources, err := a.ResourcesFlag(func(n int) (*testport.Range, error) { return testport.ClaimFor(t, n), nil })
		require.NoError(t, err)
		opts.Agents = append(opts.Agents, devcluster.AgentOptions{Resources: resources, MountDisks: a.MountDisks})
	}
	c, err := devcluster.Open(opts)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-ended)
	})
	return c.MasterAddr()
}

func describe(resources []mesos.Resource) (out []string) {
	for _, r := range resources {
		text := r.Name
		if r.Scalar != nil {
			text += fmt.Sprint(" ", r.Scalar.Value)
		}
		for _, x := range r.Reservations {
			text += fmt.Sprintf(" %v(%s)", x.GetType(), x.GetRole())
		}
		if volume := r.Disk.GetPersistence(); volume != nil {
			text += " volume " + volume.ID
		}
		out = append(out, text)
	}
	return out
}

func agentOn(t *testing.T, master, host string) (found operator.Response_GetAgents_Agent) {
	resp, err := (&client{address: master}).operate(&operator.Call{Type: operator.Call_GET_AGENTS})
	require.NoError(t, err)
	for _, a := range resp.GetAgents.Agents {
		if a.AgentInfo.Hostname == host {
			found = a
		}
	}
	return found
}

func TestFramework(t *testing.T) {
	t.Parallel()
	const partly, entirely = "127.0.0.1", "127.0.0.2"
	master := startCluster(t,
		mesostest.AgentOptions{Resources: "cpus(public):1;cpus:3;mem:1024;disk:1000", MountDisks: []int{500}},
		mesostest.AgentOptions{Resources: "cpus(public):2;mem(public):1024;disk(public):1000", PortsRole: "public"})
	f := Subscribe(t, master, "public")

	task := f.Launch(partly, Size{CPUs: 1.5, Memory: 64})
	f.Launch(entirely, Size{CPUs: 2, Memory: 64, Disk: 10})
	require.ElementsMatch(t, []string{"cpus 1 STATIC(public)", "cpus 0.5", "mem 64"},
		describe(agentOn(t, master, partly).AllocatedResources))

	f.CreateVolume(partly, "v", 100)
	f.CreateVolume(entirely, "w", 100)
	require.Contains(t, describe(agentOn(t, master, partly).TotalResources), "disk 100 DYNAMIC(public) volume v")

	// The first framework holds no offers, or this one would wait in vain.
	Subscribe(t, master, "other").Launch(partly, Size{CPUs: 2.5, Memory: 32})
	f.Kill(task)
	require.ElementsMatch(t, []string{"cpus 2.5", "mem 32"}, describe(agentOn(t, master, partly).AllocatedResources))

	f.TearDown()
	require.Empty(t, agentOn(t, master, entirely).AllocatedResources)
	require.ElementsMatch(t, []string{
		"cpus 2 STATIC(public)", "mem 1024 STATIC(public)", "disk 900 STATIC(public)", "ports STATIC(public)",
		"disk 100 STATIC(public) volume w",
	}, describe(agentOn(t, master, entirely).TotalResources))
}
