package executor_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func TestIsolation_NothingIsIgnoredWithoutRoot(t *testing.T) {
	t.Parallel()
	const needsRoot = " needs executors that run as root"
	for message, change := range map[string]func(*api.Spec){
		"network: none" + needsRoot:  func(s *api.Spec) { s.Network = api.NetworkNone },
		"read_only_root" + needsRoot: func(s *api.Spec) { s.ReadOnlyRoot = true },
		"shm_size" + needsRoot:       func(s *api.Spec) { s.ShmSize = api.MiB },
		"extra_hosts" + needsRoot:    func(s *api.Spec) { s.ExtraHosts = map[string]string{"db": "127.0.0.2"} },
		"capabilities" + needsRoot:   func(s *api.Spec) { s.Capabilities = []string{"NET_RAW"} },
		"need Docker":                func(s *api.Spec) { s.Privileged = true },
		"ulimits.nofile is 2147483647, but this agent's hard limit is": func(s *api.Spec) {
			s.Ulimits = map[string]api.Ulimit{"nofile": {Soft: new(1<<31 - 1)}}
		},
	} {
		d := definition("touch ran")
		change(&d.Spec)
		r := start(t, d, option{asNobody: os.Getuid() == 0})
		require.Contains(t, r.await("FAILED").Message, message)
		require.NoFileExists(t, filepath.Join(r.sandbox, "ran"))
	}
}

// The executor could not work with these limits.
func TestUlimits_ApplyToTheTaskOnly(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	const show = "ulimit -Sn; ulimit -Hn; ulimit -f; ulimit -v; id -u; id -G; pwd; grep SigBlk /proc/self/status"
	d := withHooks(definition(show), api.Hook{Name: "after", Command: show})
	d.Spec.User, d.Spec.Ulimits = "nobody", map[string]api.Ulimit{
		"nofile": {Soft: new(8), Hard: new(9)}, "fsize": {Soft: new(0)}, "as": {Soft: new(32 << 20)},
	}
	r := start(t, d)
	r.await("FINISHED")
	want := "8\n9\n0\n32768\n65534\n65534\n" + r.sandbox + "\nSigBlk:\t0000000000000000\n"
	require.Equal(t, want, r.file("logs/stdout"))
	require.Equal(t, want, r.file("logs/after/stdout"))
}

// startedAfter makes a shell run line, and then become the executor.
func startedAfter(t *testing.T, line string) option {
	script := filepath.Join(publicTempDir(t), "start")
	// As for inSandbox, another process must write the file.
	require.NoError(t, exec.Command("sh", "-c", `echo "$1" >$0 && chmod 755 $0`, script,
		"#!/bin/sh -e\n"+line+"\nexec "+binary).Run())
	return option{program: script}
}

func TestUlimits_OthersAreTheAgents(t *testing.T) {
	t.Parallel()
	d := definition("ulimit -Sn; ulimit -t; echo $$ >pid; exec sleep 1000")
	d.Spec.Ulimits = map[string]api.Ulimit{"cpu": {Soft: new(100)}}
	r := start(t, d, startedAfter(t, "ulimit -Sn 500"))
	pid := r.pid("pid")
	r.eventually("the limits", func() bool { return r.file("logs/stdout") == "500\n100\n" })
	require.NoError(t, r.cmd.Process.Kill())
	r.awaitDead(pid)
}

func TestUlimits_AllowNoCoreDumpsOfSecrets(t *testing.T) {
	t.Parallel()
	k := newSecretServer(t, map[string]string{"TOKEN": "abcdef"})
	d := withSecrets(definition("grep core /proc/self/limits"), map[string]api.Secret{"TOKEN": {From: "api#token"}})
	d.Spec.Ulimits = map[string]api.Ulimit{"core": {Soft: new(-1)}}
	r := start(t, d, withSchedulers(k.URL))
	r.await("FINISHED")
	require.Regexp(t, `size +1 +1 `, r.file("logs/stdout"))
}
