package security

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

// fileOf writes a job file for a job of any team and stage.
func fileOf(w *e2e.World, job, text string) string {
	w.Helper()
	return w.JobFile(filepath.Base(job), strings.Replace(text, "job: JOB", "job: "+job, 1))
}

// readsEnvironment prints its user, and the variable PASSWORD of a process.
const readsEnvironment = `
job: JOB
kind: batch
parameters: {pid: {type: int}}
command: id -un; LC_ALL=C grep -z ^PASSWORD= /proc/$PARAM_PID/environ 2>&1 | tr '\0' '\n'
resources: {cpus: 0.05, memory: 32MiB}
`

// Every Linux has the users daemon and bin.
func TestTeams_RunAsTheirOwnUsers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can run tasks as different users")
	}
	w, _ := e2e.BeginOwn(t, "users", "--jobs-users", "*/test/*=daemon, guest/*/*=bin")
	service, own, other := w.JobName("app"), w.JobName("reader"), "guest/devel/reader"
	w.Must("deploy",
		w.JobFile("app", strings.Replace(e2e.SleeperJob, "sleep", "exec sleep", 1)+"env: {PASSWORD: made-up}\n"))
	var pid int
	w.Await(service, "its process runs", func() bool {
		pid = w.Processes(service)[w.AllTasks(service)[0].ID]
		return pid != 0
	})
	read := func(job string) string {
		w.Must("deploy", fileOf(w, job, readsEnvironment))
		w.Must("run", job, "-p", fmt.Sprint("pid=", pid), "--wait")
		return w.Must("logs", w.LastTask(job).ID)
	}
	require.Equal(t, "daemon\nPASSWORD=made-up\n", read(own))
	require.Equal(t, fmt.Sprintf("bin\ngrep: /proc/%d/environ: Permission denied\n", pid), read(other))

	r := w.CLI("deploy", fileOf(w, other, readsEnvironment+"user: daemon\n"))
	require.Equal(t, 3, r.Code, r.Stdout+r.Stderr)
	require.Contains(t, r.Stderr, `"daemon" is not allowed for this job: use bin`)
	require.EqualValues(t, 1, w.GetJob(other).Deploy)
}

// usesPool has three tasks that do not depend on each other. Each ends when the file GATE exists.
const usesPool = `
job: JOB
kind: workflow
defaults: {resources: {cpus: 0.05, memory: 32MiB}}
tasks:
  a: &load {pool: db, command: 'until test -e GATE; do sleep 0.05; done'}
  b: *load
  c: *load
`

func TestTeams_PoolsAreForTheirStages(t *testing.T) {
	w := e2e.Begin(t)
	gate := filepath.Join(e2e.Built.Dir, w.Team+"-gate")
	text := strings.Replace(usesPool, "GATE", gate, 1)
	devel, prod := w.Team+"/devel/load", w.Team+"/prod/load"
	w.Must("pool", "set", w.Team+"/db", "2", "--stages", "prod")

	r := w.CLI("deploy", fileOf(w, devel, text))
	require.Equal(t, 3, r.Code, r.Stdout+r.Stderr)
	require.Contains(t, r.Stderr, "the pool "+w.Team+"/db is not for the stage devel")
	require.NotZero(t, w.CLI("status", devel).Code)

	w.Must("deploy", "--yes", fileOf(w, prod, text))
	w.Must("run", prod)
	var run api.WorkflowRun
	await := func(desc string, cond func() bool) {
		w.Await(prod, desc, func() bool {
			page, err := w.WorkflowRuns(w.Ctx, prod, "", 1)
			require.NoError(t, err)
			run = page.Items[0]
			return cond()
		})
	}
	await("two tasks run", func() bool { return run.Tasks[0].StartedAt != nil && run.Tasks[1].StartedAt != nil })
	require.Regexp(t, `\nc +waiting .*waits for the pool db`, w.Must("workflow", "show", prod))
	require.Empty(t, w.AllTasks(prod+"--c"))

	require.NoError(t, os.WriteFile(gate, nil, 0o644))
	await("the run ends", func() bool { return run.EndedAt != nil })
	require.Equal(t, "succeeded", run.State)
}
