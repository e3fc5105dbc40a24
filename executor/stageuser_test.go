package executor_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func asStageUser(d *api.Definition) *api.Definition {
	d.User, d.Spec.User = &api.StageUser{Name: "shop-prod", ID: 70042}, "70042"
	return d
}

const (
	agentPasswd = "root:x:0:0::/root:/bin/sh\n"
	agentGroup  = "root:x:0:\n"
)

// agentAccounts is the /etc and the /run of an executor, in place of this machine's.
type agentAccounts struct {
	t        *testing.T
	etc, run string
	option   option
}

func newAgentAccounts(t *testing.T, passwd string) *agentAccounts {
	testenv.RequireMounts(t)
	a := &agentAccounts{t: t, etc: publicTempDir(t), run: publicTempDir(t)}
	a.replace("passwd", passwd)
	a.replace("group", agentGroup)
	a.option.program = filepath.Join(t.TempDir(), "executor")
	script := fmt.Sprintf("#!/bin/sh\nexec unshare -m sh -c "+
		"'mount -n --bind %s /run && mount -n --bind %s /etc && exec %s'\n", a.run, a.etc, binary)
	require.NoError(t, os.WriteFile(a.option.program+".txt", []byte(script), 0o644))
	mustRun(t, "install", a.option.program+".txt", a.option.program) // no child of this process has it open
	return a
}

// replace changes a file as useradd does.
func (a *agentAccounts) replace(name, text string) {
	path := filepath.Join(a.etc, name)
	require.NoError(a.t, os.WriteFile(path+"+", []byte(text), 0o644))
	require.NoError(a.t, os.Rename(path+"+", path))
}

func TestStageUser_EachRunHasAnAccountWithItsSandboxAsHome(t *testing.T) {
	t.Parallel()
	agent := newAgentAccounts(t, agentPasswd)
	const show = `id; getent passwd "$USER" root | cut -d: -f1,6`
	r := start(t, asStageUser(batch("task-with-a-long-name", show)), agent.option)
	r.awaitEnd("task-with-a-long-name")
	r.launchNext(asStageUser(batch("task-2", show)))
	r.awaitEnd("task-2")
	r.shutdown()
	for _, task := range []string{"task-with-a-long-name", "task-2"} {
		require.Equal(t, "uid=70042(shop-prod) gid=70042(shop-prod) groups=70042(shop-prod)\n"+
			"shop-prod:"+r.sandbox+"/"+task+"\nroot:/root\n", r.file(task+"/logs/stdout"))
	}
	unchanged, err := os.ReadFile(filepath.Join(agent.etc, "passwd"))
	require.NoError(t, err)
	require.Equal(t, agentPasswd, string(unchanged))
}

func TestStageUser_SetupHooksAndMountedArtifactsHaveTheAccount(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	app, _ := largeArchive(t, map[string]string{"file": "text"})
	d := asStageUser(asNobodyWith(definition("whoami"), app))
	d.Spec.Setup = []string{"whoami"}
	d.Spec.After = []api.Hook{{Name: "last", Command: "whoami"}}
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Equal(t, api.ArtifactsOverlay, r.artifacts().Method)
	require.Equal(t, "shop-prod\nshop-prod\n", r.file("logs/stdout"))
	require.Equal(t, "shop-prod\n", r.file("logs/last/stdout"))
}

func TestStageUser_AccountOutlastsUseradd(t *testing.T) {
	t.Parallel()
	agent := newAgentAccounts(t, agentPasswd)
	r := start(t, asStageUser(definition(`until id alice && getent group staff; do sleep 0.01; done >/dev/null 2>&1
		until id -un && id -gn; do sleep 0.01; done >/dev/null 2>&1; id`)), agent.option)
	r.await("RUNNING")
	agent.replace("passwd", agentPasswd+"alice:x:1001:1001::/home/alice:/bin/sh\n")
	agent.replace("group", agentGroup+"staff:x:1001:\n")
	require.Equal(t, 0, r.exit())
	require.Equal(t, "uid=70042(shop-prod) gid=70042(shop-prod) groups=70042(shop-prod)\n", r.file("logs/stdout"))
}

func TestStageUser_DoesNotAskNSCD(t *testing.T) {
	t.Parallel()
	agent := newAgentAccounts(t, agentPasswd)
	socket := filepath.Join(agent.run, "nscd", "socket")
	require.NoError(t, os.Mkdir(filepath.Dir(socket), 0o755))
	require.NoError(t, os.WriteFile(socket, nil, 0o666))
	r := start(t, asStageUser(definition("cd /run; find . | sort")), agent.option)
	require.Equal(t, 0, r.exit())
	require.Equal(t, ".\n./nscd\n", r.file("logs/stdout"))
	require.FileExists(t, socket)
}

func TestStageUser_RefusesTheIDOfAnotherAccount(t *testing.T) {
	t.Parallel()
	agent := newAgentAccounts(t, agentPasswd+"alice:x:70042:100::/home/alice:/bin/sh\n")
	r := start(t, asStageUser(definition("touch ran")), agent.option)
	require.Equal(t, 0, r.exit())
	failed := r.await("FAILED")
	require.Equal(t, "the agent's /etc/passwd gives ID 70042 to alice, but it belongs to shop-prod: "+
		"give alice an ID outside jobs.user_ids", failed.Message)
	require.True(t, failed.report.MachineFault)
	require.NoFileExists(t, filepath.Join(r.sandbox, "ran"))
}
