package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
)

func TestBad_NeverFits(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("big")
	r := w.CLI("deploy", "--detach", w.JobFile("big", strings.Replace(e2e.Service, "cpus: 0.05", "cpus: 1000", 1)))
	require.Zero(t, r.Code, r.Stderr)
	require.Contains(t, r.Stderr, "known agents can run this")
	w.Await(job, "the reason is reported", func() bool {
		return strings.Contains(w.Must("explain", job), "cpus")
	})
	require.Contains(t, w.Must("status", job), "needs 1000.01 with its executor")
	require.Contains(t, w.Must("jobs", "--team", w.Team), "fits on none of")

	job = w.JobName("elsewhere")
	r = w.CLI("deploy", "--detach", w.JobFile("elsewhere", e2e.Service+`constraints: ["rack in (nowhere)"]`))
	require.Contains(t, r.Stderr, "known agents can run this")
	w.Await(job, "the reason is reported", func() bool {
		return strings.Contains(w.Must("explain", job), "constraint")
	})
}

func TestBad_JobFile(t *testing.T) {
	w := e2e.Begin(t)
	for name, bad := range map[string]struct{ change, to, wantText string }{
		"unknown field":    {"resources:", "resorces:", `did you mean "resources"`},
		"wrong type":       {"instances: 2", "instances: two", "instances"},
		"negative":         {"cpus: 0.05", "cpus: -1", "resources.cpus: is -1"},
		"duplicate port":   {"[http]", "[http, http]", "is given twice"},
		"undeclared port":  {"port: http,", "port: admin,", "is not declared"},
		"unknown kind":     {"kind: service", "kind: servce", `did you mean "service"`},
		"not a constraint": {"kind: service", "kind: service\nconstraints: [rack is r1]", "constraints[0]"},
	} {
		file := w.JobFile("web", strings.Replace(e2e.Service, bad.change, bad.to, 1))
		for _, command := range []string{"validate", "deploy"} {
			r := w.CLI(command, file)
			require.Equal(t, 3, r.Code, name)
			require.Contains(t, r.Stderr, file+":", name)
			require.Contains(t, r.Stderr, bad.wantText, name)
		}
	}
	bad := w.JobFile("tick", "job: JOB\nkind: cron\ncommand: x\nresources: {cpus: 1, memory: 1MiB}\n"+
		"schedule: {cron: '61 * * * *', zone: Europe/Berln}\n")
	r := w.CLI("deploy", bad)
	require.Equal(t, 3, r.Code)
	require.Contains(t, r.Stderr, "schedule.cron")
	require.Contains(t, r.Stderr, `did you mean "Europe/Berlin"`)
	require.Contains(t, w.Must("jobs", "--team", w.Team), "No matching jobs")
	require.Contains(t, w.Must("validate", w.JobFile("web", e2e.Service)), "is valid")
}

func TestBad_SandboxPath(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("links")
	w.Must("deploy", w.JobFile("links", `
job: JOB
kind: batch
command: ln -s /etc/passwd passwd; ln -s / root; echo fine > file
resources: {cpus: 0.05, memory: 16MiB}
`))
	w.Must("run", job, "--wait")
	task := w.AllTasks(job)[0].ID
	content, err := w.ReadFile(w.Ctx, task, "file", 0, -1)
	require.NoError(t, err)
	require.Equal(t, "fine\n", string(content.Data))
	for _, path := range []string{
		"../../../../../../../../../etc/passwd", "/etc/passwd", "passwd", "root/etc/passwd", "logs/../../stdout",
	} {
		_, err := w.ReadFile(w.Ctx, task, path, 0, -1)
		require.Error(t, err, path)
		body, err := w.DownloadFile(w.Ctx, task, path)
		require.Error(t, err, path)
		require.Nil(t, body)
		if path != "passwd" {
			_, err = w.Files(w.Ctx, task, path)
			require.Error(t, err, path)
		}
	}
}

// If a scheduler's executor exits immediately, that is reported to the user and does not count as a failure of the job.
func TestBad_ExecutorThatCannotStart(t *testing.T) {
	t.Parallel()
	require.NoError(t, e2e.Shared.Open())
	broken := filepath.Join(t.TempDir(), "perigee-executor")
	require.NoError(t, os.WriteFile(broken, []byte("#!/bin/sh\necho no luck >&2; exit 3\n"), 0o755))
	s := e2e.Shared.OwnScheduler(t, "broken-executor", "--executor-path", broken)
	w := e2e.NewWorld(t, s.URL)
	job := w.JobName("web")
	w.Must("deploy", "--detach", w.JobFile("web", strings.Replace(e2e.Service, "instances: 2", "instances: 1", 1)))
	w.Await(job, "it is tried again", func() bool { return len(w.AllTasks(job)) > 1 })
	// Between two backoffs, the task may wait for offers that the schedulers of other tests hold.
	for _, command := range []string{"explain", "status"} {
		w.Await(job, command+" quotes the executor", func() bool {
			output := w.Must(command, job)
			return strings.Contains(output, "could not start on") && strings.Contains(output, "no luck")
		})
	}
	deploy, err := w.Deploy(w.Ctx, job, 1)
	require.NoError(t, err)
	require.Equal(t, api.DeployInProgress, deploy.State)
}
