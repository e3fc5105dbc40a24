package containers

import (
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// A tag moves, and the registry collects the pinned digest.
func TestDeletedDigest_NeedsAttentionBeforeATaskFails(t *testing.T) {
	e2e.RequireImages(t)
	direct, r := e2e.Begin(t), registrytest.Start(t)
	s := e2e.Shared.OwnScheduler(t, "sources")
	w := direct.WithScheduler(s.URL)
	push := func(build string) (ref, digest string) {
		image := e2e.ImageWithShell(t)
		image.Files["build"], image.Command = build, []string{"/bin/sleep", "999"}
		return r.Push("web:prod", image)
	}
	get := func(path string) string {
		resp, err := http.Get(s.URL + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(body)
	}
	job := w.JobName("web")
	host := func() string {
		tasks := w.AllTasks(job)
		return tasks[slices.IndexFunc(tasks, func(t api.Task) bool { return t.Ready })].Host
	}
	image, _ := push("old")
	w.Must("deploy", w.JobFile("web", "job: JOB\nkind: service\nresources: {cpus: 0.05, memory: 32MiB}\n"+
		"ready: {after: 100ms}\nimage: "+image+"\n"))
	_, moved := push("new")
	r.CollectGarbage()

	doctor := w.CLI("doctor", "--no-agents", "--config", os.DevNull, "--mesos-master", e2e.Shared.Master,
		"--journal-url", "file://"+t.TempDir(), "--api-listen", strings.TrimPrefix(s.URL, "http://"))
	require.Contains(t, doctor.Stdout, "is gone: its registry returned 404")
	require.Contains(t, get("/metrics"), `perigee_job_trouble{job="`+job+`",reason="source_gone"`)
	require.Contains(t, get("/ui/agents/"+host()+"/do/drain"), "perigee redeploy "+job)

	remedy := regexp.MustCompile(`\$ perigee (redeploy .*)`).FindStringSubmatch(w.Must("status", job))
	require.NotNil(t, remedy)
	w.Must(strings.Fields(remedy[1])...)
	require.Equal(t, image+"@"+moved, w.GetJob(job).Spec.Image)
	require.Empty(t, w.GetJob(job).Attention)

	require.NotContains(t, w.CLI("agent", "drain", host()).Stderr, "is gone")
	w.AwaitReady(job, 1)
	require.Len(t, w.AllTasks(job), 3, "the first task, that of the redeploy, and that of the drain")
}
