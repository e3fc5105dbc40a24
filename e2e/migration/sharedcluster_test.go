package migration

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/neighbor"
	"github.com/perigee-sched/perigee/migrate/aurora/auroratest"
)

const (
	unreserved  = "cpus:2;mem:2048;disk:4096"
	allPublic   = "cpus(slave_public):2;mem(slave_public):2048;disk(slave_public):4096"
	publicRoles = "edge/*/*=slave_public"
)

// sharedCluster is a scheduler on a cluster whose agents have the attribute name.
type sharedCluster struct {
	*e2e.World
	cluster   *e2e.Cluster
	scheduler *e2e.Scheduler
	hosts     map[string]string // by name
}

func startSharedCluster(t *testing.T, agents ...mesostest.AgentOptions) *sharedCluster {
	t.Parallel()
	c := &sharedCluster{cluster: e2e.StartCluster(t, "shared", mesostest.Options{Agents: agents})}
	var err error
	c.scheduler, err = c.cluster.StartScheduler(t.Context(), "shared", "--mesos-roles", publicRoles)
	require.NoError(t, err)
	c.World = e2e.NewWorld(t, c.scheduler.URL)
	c.Await("", "all agents are listed", func() bool {
		listed, err := c.Agents(c.Ctx)
		c.hosts = map[string]string{}
		for _, a := range listed {
			c.hosts[a.Attributes["name"]] = a.Host
		}
		return err == nil && len(c.hosts) == len(agents)
	})
	return c
}

// requireOnlyOn checks that all tasks that a job has ever launched were on some agents.
func (c *sharedCluster) requireOnlyOn(job string, names ...string) {
	c.Helper()
	for _, t := range c.AllTasks(job) {
		isThere := slices.ContainsFunc(names, func(name string) bool { return c.hosts[name] == t.Host })
		require.True(c, isThere || t.Host == "", "%s ran on %s, which is none of %s", t.ID, t.Host, names)
	}
}

func (c *sharedCluster) runningHost(job string) string {
	c.Helper()
	c.AwaitReady(job, 1)
	tasks := c.AllTasks(job)
	return tasks[slices.IndexFunc(tasks, func(t api.Task) bool { return t.State == "running" })].Host
}

// deployImport imports one job, checks the advice in the report, and deploys it. It returns the job's file.
func (c *sharedCluster) deployImport(advice string, args ...string) string {
	c.Helper()
	dir := filepath.Join(c.TempDir(), "jobs")
	c.Must(append(append([]string{"import"}, args...), "--dir", dir)...)
	report, err := os.ReadFile(filepath.Join(dir, "REPORT.md"))
	require.NoError(c, err)
	require.Contains(c, string(report), advice)
	files, err := filepath.Glob(filepath.Join(dir, "*.yaml"))
	require.NoError(c, err)
	c.Must("deploy", files[0], "--yes")
	return files[0]
}

// deployChange deploys a job file with another command.
func (c *sharedCluster) deployChange(file string) {
	c.Helper()
	text, err := os.ReadFile(file)
	require.NoError(c, err)
	require.Contains(c, string(text), "sleep 1000")
	require.NoError(c, os.WriteFile(file, bytes.ReplaceAll(text, []byte("sleep 1000"), []byte("sleep 2000")), 0o600))
	c.Must("deploy", file, "--yes")
}

func TestSharedCluster_ImportedJobsStayOnTheirAgents(t *testing.T) {
	const proxy, model, filler = "edge/test/proxy", "analytics/test/model", "shop/test/filler"
	c := startSharedCluster(t,
		mesostest.AgentOptions{Attributes: "name:public1", Resources: allPublic, PortsRole: "slave_public"},
		mesostest.AgentOptions{Attributes: "name:public2", Resources: allPublic, PortsRole: "slave_public"},
		mesostest.AgentOptions{Attributes: "name:ml1;dedicated:nobody/ml", Resources: unreserved},
		mesostest.AgentOptions{Attributes: "name:ml2;dedicated:nobody/ml", Resources: unreserved},
		mesostest.AgentOptions{Attributes: "name:plain", Resources: unreserved})
	marathon := neighbor.Subscribe(t, c.cluster.Master, "slave_public")
	for _, name := range []string{"public1", "public2"} {
		marathon.Launch(c.hosts[name], neighbor.Size{CPUs: 0.5, Memory: 64})
	}

	source := filepath.Join(t.TempDir(), "marathon.json")
	require.NoError(t, os.WriteFile(source, []byte(`{"id": "proxy", "cmd": "sleep 1000", "cpus": 0.1, "mem": 32,
		"acceptedResourceRoles": ["slave_public"]}`), 0o600))
	files := map[string]string{proxy: c.deployImport(proxy+"=slave_public", "marathon", source, "--jobs", "edge/test")}

	constraint := auroratest.Object{"name": "dedicated",
		"constraint": auroratest.Object{"value": auroratest.Object{"negated": false, "values": []string{"nobody/ml"}}}}
	aurora := auroratest.Serve(t, auroratest.Job{Role: "nobody", Environment: "prod", Name: "model", Service: true,
		Processes: []auroratest.Object{auroratest.Process("serve", "sleep 1000")},
		Update:    auroratest.Object{"updateGroupSize": 1, "minWaitInInstanceRunningMs": 100},
		Config:    auroratest.Object{"constraints": []any{constraint}}})
	c.Must("agent", "dedicate", "dedicated=nobody/ml", "--to", "analytics/*/*", "--yes")
	files[model] = c.deployImport("perigee agent dedicate dedicated=nobody/ml --to 'analytics/*/*'",
		"aurora", aurora.URL, "--jobs", "analytics/test")

	c.Must("deploy", "--detach", c.JobFile("filler", fmt.Sprintf(
		"job: %s\nkind: service\ncommand: sleep 1000\ninstances: 4\nresources: {cpus: 0.9, memory: 32MiB}\n", filler)))
	c.Await(filler, "the shared agent is full", func() bool { return c.GetJob(filler).Tasks.Ready == 2 })

	for _, job := range []string{proxy, model} {
		c.deployChange(files[job])
		host := c.runningHost(job)
		drain := c.CLI("agent", "drain", host)
		require.Zero(t, drain.Code, drain.Stderr)
		if job == proxy {
			// In a shared role, Mesos's sum may still include the executor that is exiting.
			require.Regexp(t, `other frameworks have tasks that use 0\.51? CPUs`, drain.Stderr)
			require.NotContains(t, drain.Stderr, "switched off")
		} else {
			require.Contains(t, drain.Stderr, "is empty and can be switched off")
		}
		require.NotEqual(t, host, c.runningHost(job))
		c.Must("agent", "activate", host)
	}

	require.NoError(t, c.scheduler.Restart(t.Context()))
	for _, job := range []string{proxy, model} {
		c.Must("scale", job, "2", "--wait")
	}
	c.requireOnlyOn(proxy, "public1", "public2")
	c.requireOnlyOn(model, "ml1", "ml2")
	c.requireOnlyOn(filler, "plain")
	reason := c.CLI("explain", filler).Stdout
	require.Contains(t, reason, "is reserved for the role slave_public")
	require.Contains(t, reason, "is dedicated to other jobs")
}

func TestSharedCluster_TwoRolesKeepVolumesOnOneAgent(t *testing.T) {
	const cache, database = "edge/test/cache", "shop/test/db"
	c := startSharedCluster(t, mesostest.AgentOptions{Attributes: "name:mixed",
		Resources: unreserved + ";cpus(slave_public):1"})
	for job, role := range map[string]string{cache: "mesos_role: slave_public", database: ""} {
		c.Must("deploy", "--detach", c.JobFile("db", fmt.Sprintf("job: %s\nkind: service\n%s\n"+
			"command: echo started >> data/log; cat data/log; exec sleep 1000\n"+
			"resources: {cpus: 0.2, memory: 32MiB}\nvolumes: [{name: data, path: data, size: 16MiB}]\n", job, role)))
	}
	c.AwaitReady(cache, 1)
	c.AwaitReady(database, 1)

	// The role is no longer listed, and the agent is for others. The instance still has nowhere else to go.
	c.Must("agent", "dedicate", c.hosts["mixed"], "--to", "analytics/*/*", "--yes")
	c.scheduler.Args = slices.DeleteFunc(c.scheduler.Args, func(arg string) bool {
		return arg == "--mesos-roles" || arg == publicRoles
	})
	require.NoError(t, c.scheduler.Restart(t.Context()))
	for _, job := range []string{cache, database} {
		c.Must("kill", job+"/0", "--yes")
		c.Await(job, "it restarts on its volume", func() bool {
			return len(c.AllTasks(job)) == 2 && c.CLI("logs", job+"/0").Stdout == "started\nstarted\n"
		})
	}
}
