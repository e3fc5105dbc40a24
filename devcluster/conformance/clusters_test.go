package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/devcluster/docker"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// The agent of the transcripts. Only the scenarios of Docker listen on its ports.
const (
	resources  = "cpus:8;mem:16384;disk:20480;ports:[31000-31999]"
	attributes = "rack:r1;zone:z1;name:agent1"
)

// agentResources returns the resources of a scenario's agent.
func agentResources(scenario string) string {
	switch scenario {
	case "static-reservation", "several-roles", "role-change":
		return "cpus(slave_public):2;cpus:6;mem(slave_public):4096;mem:12288;disk(slave_public):1000;disk:19480;" +
			"ports(slave_public):[80-80];ports:[31000-31999]"
	case "reserved-agent":
		return "cpus(slave_public):8;mem(slave_public):16384;disk(slave_public):20480;ports(slave_public):[80-80]"
	}
	return resources
}

// forbiddingACLs has, by scenario, the master's ACL that denies everybody forbiddenRole.
var forbiddingACLs = map[string]string{"reserve": "reserve_resources", "forbidden-role": "register_frameworks"}

// roleWhitelist returns the master's --roles, or nil.
func roleWhitelist(scenario string) []string {
	if scenario == "unlisted-role" {
		return []string{"perigee", publicRole}
	}
	return nil
}

// cluster is a master and an agent with the settings that the transcripts assume.
type cluster struct {
	master, standby string                  // host:port
	hooks           map[string]func() error // by the program's flag
	close           func() error
}

// workDir returns a directory that the users of executors can reach.
func workDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "perigee-conformance-")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	require.NoError(t, os.Chmod(dir, 0o755))
	return dir
}

// registrationTimeout is longer with Docker, whose containers take seconds to start on a busy machine.
func registrationTimeout(engine *dockertest.Engine) time.Duration {
	if engine != nil {
		return 15 * time.Second
	}
	return 5 * time.Second
}

func mountDisks(scenario string) []int {
	if scenario == "reserve" || strings.Contains(scenario, "persistent") {
		return []int{mountDiskSize}
	}
	return nil
}

func startDevcluster(t *testing.T, scenario string, engine *dockertest.Engine) cluster {
	opts := devcluster.AgentOptions{Resources: agentResources(scenario), Attributes: attributes,
		Images: slices.Contains(imageScenarios, scenario), MountDisks: mountDisks(scenario)}
	if engine != nil {
		opts.IP, opts.Docker = engine.AgentIP(1), &docker.Client{Program: dockertest.CLI(), Socket: engine.Socket}
	}
	c, err := devcluster.Open(devcluster.Options{
		Dir: workDir(t), Listen: "127.0.0.1:0", Standby: "127.0.0.1:0", Ephemeral: true,
		Agents:             []devcluster.AgentOptions{opts},
		AllocationInterval: 200 * time.Millisecond, AgentPingTimeout: time.Second, MaxAgentPingTimeouts: 5,
		ExecutorRegistrationTimeout: registrationTimeout(engine), ExecutorShutdownGracePeriod: 3 * time.Second,
		RecoveryTimeout: 20 * time.Second, NoReserveRoles: []string{forbiddenRole}, Roles: roleWhitelist(scenario),
	})
	require.NoError(t, err)
	if scenario == "forbidden-role" {
		c.ForbidRole(forbiddenRole)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Run(ctx) }()
	master, agent := c.MasterAddr(), c.Agents()[0]
	return cluster{master: master, standby: c.StandbyAddr(), close: func() error { cancel(); return <-ended },
		hooks: map[string]func() error{
			"agent-stop":     func() error { return c.StopAgent(agent) },
			"agent-start":    func() error { return c.StartAgent(agent) },
			"agent-new":      func() error { return c.NewAgent(agent) },
			"agent-reboot":   func() error { return c.RebootAgent(agent) },
			"agent-pause":    func() error { return c.LoseOperations(agent) },
			"agent-wipe":     func() error { return c.WipeAgent(agent) },
			"master-restart": func() error { return errors.Join(c.KillMaster(master), c.RestartMaster(master)) },
		}}
}

func startMesos(t *testing.T, scenario string, engine *dockertest.Engine) cluster {
	agent := mesostest.AgentOptions{Resources: agentResources(scenario), Attributes: attributes, Docker: engine,
		Images: slices.Contains(imageScenarios, scenario), MountDisks: mountDisks(scenario),
		Flags: []string{fmt.Sprintf("--executor_registration_timeout=%vsecs", registrationTimeout(engine).Seconds()),
			"--executor_shutdown_grace_period=3secs",
			"--recovery_timeout=20secs",
			"--registration_backoff_factor=100ms"}}
	if agent.Images {
		agent.Flags = append(agent.Flags,
			"--isolation=filesystem/linux,docker/runtime,volume/host_path,volume/sandbox_path,"+
				"cgroups/cpu,cgroups/cpuset,cgroups/mem")
	}
	opts := mesostest.Options{Dir: workDir(t), Agents: []mesostest.AgentOptions{agent},
		AgentFlags: mesostest.SessionFlags(),
		MasterFlags: []string{
			"--agent_ping_timeout=1secs", "--max_agent_ping_timeouts=5", "--allocation_interval=200ms",
		}}
	if acl := forbiddingACLs[scenario]; acl != "" {
		opts.MasterFlags = append(opts.MasterFlags, fmt.Sprintf(
			`--acls={%q: [{"principals": {"type": "NONE"}, "roles": {"values": [%q]}}]}`, acl, forbiddenRole))
	}
	if roles := roleWhitelist(scenario); roles != nil {
		opts.MasterFlags = append(opts.MasterFlags, "--roles="+strings.Join(roles, ","))
	}
	if scenario == "redirect" {
		zk := new(zktest.Shared)
		t.Cleanup(zk.Close)
		opts.Masters, opts.ZooKeeper = 3, "zk://"+zk.Server(t).Address+"/mesos" // two cannot initialize their log
	}
	c, err := mesostest.Start(opts)
	require.NoError(t, err)
	a := c.Agents[0]
	return cluster{master: c.Master(), standby: c.Standby(), close: c.Close, hooks: map[string]func() error{
		"agent-stop":     a.Kill,
		"agent-start":    a.Start,
		"agent-new":      a.Replace,
		"agent-reboot":   a.Reboot,
		"agent-pause":    func() error { return syscall.Kill(a.PID(), syscall.SIGSTOP) },
		"agent-wipe":     a.Wipe,
		"master-restart": c.RestartMaster,
	}}
}

// hookArgument makes this test binary post to a URL and exit, because the program's hooks are commands.
const hookArgument = "call-hook"

// serveHooks serves hooks over HTTP, and returns the flags with which the program calls them.
func serveHooks(t *testing.T, hooks map[string]func() error) (flags []string) {
	var mu sync.Mutex
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		if err := hooks[r.URL.Path[1:]](); err != nil {
			t.Logf("%s: %v", r.URL.Path, err)
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	}))
	t.Cleanup(server.Close)
	self, err := os.Executable()
	require.NoError(t, err)
	for name := range hooks {
		flags = append(flags, "-"+name, fmt.Sprintf("'%s' %s %s/%s", self, hookArgument, server.URL, name))
	}
	return flags
}

func callHook(url string) int {
	resp, err := (&http.Client{Timeout: scenarioTimeout}).Post(url, "", nil)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		_, _ = io.Copy(os.Stderr, resp.Body)
		return 1
	}
	return 0
}
