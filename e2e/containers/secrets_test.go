package containers

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
)

// storeKey sets the team's secret tls#key to correct-horse.
func (w *containerWorld) storeKey() {
	resp, err := http.Post(w.URL+"/v1/secrets/"+w.Team+"/tls", "application/json",
		strings.NewReader(`{"fields": {"key": "correct-horse"}}`))
	require.NoError(w, err)
	resp.Body.Close()
}

func secretFilesInSharedMemory(w *containerWorld) {
	w.storeKey()
	job := w.deployApp(w.push(api.KindBatch, w.tools("/bin/rm"), nil) + `
user: app
network: none
read_only_root: true
shm_size: 1MiB
secrets: {tls.key: {from: tls#key, file: true}}
command: rm -rf /dev/shm/* && cat secrets/tls.key && echo
`)
	for _, task := range e2e.RunsOfOneContainer(w.World, job) {
		require.Equal(w, "correct-horse\n", w.Must("logs", task.ID))
	}
}

func secretsWrittenToTheImage(w *containerWorld) {
	job, conf := w.deployRenderer()
	e2e.RunsOfOneContainer(w.World, job)
	task := w.requireSecretIsNotServed(job)
	written := filepath.Join(e2e.ContainerOf(task), "../../perigee-layer/run/upper", conf)
	require.FileExists(w, written)
	w.Must("kill", task.ID)
	w.Await(job, "the executor has removed the file", func() bool { return !anyMatches(written) })
}

func anyMatches(pattern string) bool {
	matches, _ := filepath.Glob(pattern)
	return len(matches) > 0
}

func runOutlivesTheCache(w *containerWorld) {
	cache := filepath.Join(w.TempDir(), "cache")
	s := w.Cluster.OwnScheduler(w.T, "cacheless", "--secrets-key", w.secretsKey, "--executor-cache-dir", cache)
	w.World = w.WithScheduler(s.URL)
	w.Cleanup(w.RemoveAll)
	w.storeKey()
	job := w.deployApp(w.push(api.KindBatch, w.tools(), nil) + `
secrets: {KEY: tls#key}
command: echo kept >/file; echo step-1; until test -e cleaned; do sleep 0.05; done; cat /file /fil*
`)
	w.Must("run", job)
	w.Await(job, "the run has written its file", func() bool {
		return strings.Contains(w.CLIQuietly("logs", job), "step-1") && w.LastTask(job).Sandbox != ""
	})
	w.Await(job, "the cache is removed", func() bool { return os.RemoveAll(cache) == nil })
	require.NoError(w, os.WriteFile(filepath.Join(w.LastTask(job).Sandbox, "cleaned"), nil, 0o644))
	w.Await(job, "the run has ended", func() bool { return w.LastTask(job).EndedAt != nil })
	require.Equal(w, "step-1\nkept\nkept\n", w.Must("logs", w.LastTask(job).ID))
}

// deployRenderer deploys a job that writes a secret to a new file in its image, as entrypoints do.
func (w *containerWorld) deployRenderer() (job, conf string) {
	w.storeKey()
	conf = "/" + program.UniqueName("conf")
	image := w.tools()
	image.Volumes = []string{"/data"}
	return w.deployApp(w.push(api.KindBatch, image, nil) + `
secrets: {KEY: tls#key}
parameters: {seconds: {type: int, default: 0}}
command: |
  echo $KEY >/data/conf && echo $KEY >/tmp/conf &&
  test ! -e ` + conf + ` && echo $KEY >` + conf + ` && echo rendered-$PARAM_SECONDS && exec sleep $PARAM_SECONDS
`), conf
}

// requireSecretIsNotServed starts a long run of deployRenderer's job, and searches its container's sandbox.
func (w *containerWorld) requireSecretIsNotServed(job string) *api.Task {
	w.Must("run", job, "-p", "seconds=1000")
	w.Await(job, "the run has written its secret", func() bool {
		return strings.Contains(w.CLIQuietly("logs", job), "rendered-1000")
	})
	var response struct {
		GetAgents struct{ Agents []struct{ PID string } } `json:"get_agents"`
	}
	require.NoError(w, w.Cluster.Operate(map[string]any{"type": "GET_AGENTS"}, &response))
	_, agent, _ := strings.Cut(response.GetAgents.Agents[0].PID, "@")
	task := w.LastTask(job)
	foundLog := false
	w.walkServedFiles(agent, e2e.ContainerOf(task), func(path, content string) {
		require.False(w, strings.Contains(content, "correct-horse"), "the agent serves the secret in %s", path)
		foundLog = foundLog || content == "rendered-1000\n"
	})
	require.True(w, foundLog, "the search must reach the run's files")
	return task
}

// walkServedFiles visits the regular files that an agent serves below dir.
func (w *containerWorld) walkServedFiles(agent, dir string, visit func(path, content string)) {
	get := func(endpoint, path string) []byte {
		resp, err := http.Get("http://" + agent + "/files/" + endpoint + "?path=" + url.QueryEscape(path))
		require.NoError(w, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(w, err)
		require.Equal(w, http.StatusOK, resp.StatusCode, "%s %s: %s", endpoint, path, body)
		return body
	}
	var files []struct{ Path, Mode string }
	require.NoError(w, json.Unmarshal(get("browse", dir), &files))
	for _, f := range files {
		switch f.Mode[0] {
		case 'd':
			w.walkServedFiles(agent, f.Path, visit)
		case '-':
			visit(f.Path, string(get("download", f.Path)))
		}
	}
}
