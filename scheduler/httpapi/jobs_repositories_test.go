package httpapi_test

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/frontends/repository"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// maskedRepositories shows a test's repository with a realistic URL.
type maskedRepositories struct {
	*repository.Runner
	gitRepo *gittest.Repository
}

// commit adds a job to the repository.
func (e maskedRepositories) commit() {
	e.gitRepo.Commit("Serve the manual", map[string]string{
		"jobs/manual.yaml": "job: web/docs/manual\nkind: service\ncommand: ./serve\n" +
			"resources: {cpus: 0.1, memory: 64MiB}\n",
	})
}

func (e maskedRepositories) Get(v *engine.View, name string, reader *access.Principal) (api.Repository, bool) {
	r, ok := e.Runner.Get(v, name, reader)
	r.URL = "https://git.example.com/web/jobs.git"
	return r, ok
}

func (e maskedRepositories) List(v *engine.View, reader *access.Principal) []api.Repository {
	all := e.Runner.List(v, reader)
	for i := range all {
		all[i], _ = e.Get(v, all[i].Name, reader)
		all[i].Jobs = nil
	}
	return all
}

const pushSecret = "pu5h"

// withRepository lets the scheduler follow the repository web-jobs, which is empty.
func withRepository(w *world) {
	r := gittest.New(w.TB)
	settings := map[string]config.Repository{"web-jobs": {Name: "web-jobs", URL: r.URL(), Directory: "jobs",
		Teams: []string{"web"}, Every: api.Duration(24 * time.Hour),
		Push: "web/git#push", CommitURL: "https://git.example.com/web/jobs/commit/{commit}"}}
	runner := repository.New(repository.Options{Engine: w.engine, Settings: func() map[string]config.Repository {
		return settings
	},
		SettingsStale: func() bool { return false },
		Secret:        func(string) ([]byte, error) { return []byte(pushSecret), nil }, API: func() http.Handler {
			return w.server.Handler()
		},
		WithPrincipal: func(ctx context.Context, _ *config.Repository) context.Context {
			return httpapi.WithPrincipal(ctx, &access.Principal{
				ID:     "repository/web-jobs",
				Name:   "repository web-jobs",
				Grants: []access.Grant{{Role: access.Deployer, Team: "web"}},
			})
		},
		ChecksumClient: func(string) *http.Client { return http.DefaultClient }, Size: 1 << 30, Timeout: time.Minute,
		Log: slog.New(slog.DiscardHandler)})
	w.options.Repositories = maskedRepositories{runner, r}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = runner.Run(ctx) // never fails
	}()
	w.Cleanup(func() { cancel(); <-done })
}

// Servers sign their messages each in their own way.
func TestRepositories_TrustOnlyTheirServer(t *testing.T) {
	bubble.Run(t, testRepositories_TrustOnlyTheirServer)
}
func testRepositories_TrustOnlyTheirServer(t *testing.T) {
	w := begin(t, withRepository)
	const body = `{"ref":"refs/heads/main"}`
	sum := hmac.New(sha256.New, []byte(pushSecret))
	sum.Write([]byte(body))
	signature := hex.EncodeToString(sum.Sum(nil))
	push := func(name, header, value string) int {
		q, err := http.NewRequest(http.MethodPost, w.url+"/v1/repositories/"+name+"/push", strings.NewReader(body))
		require.NoError(t, err)
		q.Header.Set(header, value)
		resp, err := http.DefaultClient.Do(q)
		require.NoError(t, err)
		resp.Body.Close()
		return resp.StatusCode
	}
	require.Equal(t, http.StatusAccepted, push("web-jobs", "X-Gitlab-Token", pushSecret), "it is followed")
	require.Equal(t, http.StatusAccepted, push("web-jobs", "X-Hub-Signature-256", "sha256="+signature))
	require.Equal(t, http.StatusAccepted, push("web-jobs", "X-Gitea-Signature", signature))
	require.Equal(t, http.StatusUnauthorized,
		push("web-jobs", "X-Hub-Signature-256", "sha256="+strings.Repeat("0", 64)))
	require.Equal(t, http.StatusUnauthorized, push("web-jobs", "X-Gitlab-Token", "wrong"))
	require.Equal(t, http.StatusUnauthorized, push("web-jobs", "X-Nothing", "x"))
	require.Equal(t, http.StatusUnauthorized, push("other", "X-Gitlab-Token", pushSecret))
}

// Without its secret, a repository would no longer be deployed.
func TestRepositories_KeepTheirSecrets(t *testing.T) {
	bubble.Run(t, testRepositories_KeepTheirSecrets)
}
func testRepositories_KeepTheirSecrets(t *testing.T) {
	w := begin(t, withRepository, withSecretKeys)
	w.setSecret("web/git", `{"fields": {"push": "a", "old": "b"}}`)
	w.setSecret("web/git-2", `{"fields": {"push": "a"}}`)
	require.Contains(t, w.do("GET", "/v1/secrets/web/git", "").body, `"repositories":["web-jobs"]`)
	require.NotContains(t, w.do("GET", "/v1/secrets/web/git-2", "").body, "repositories")

	for _, request := range [][2]string{
		{"DELETE", ""}, {"POST", `{"unset": ["push"]}`}, {"POST", `{"fields": {"old": "c"}, "only": true}`},
	} {
		p := w.do(request[0], "/v1/secrets/web/git", request[1]).problem(http.StatusConflict)
		require.Contains(t, p.Detail, "the repository web-jobs uses the field push of the secret web/git")
	}
	require.EqualValues(t, 2, w.setSecret("web/git", `{"fields": {"push": "c"}, "only": true}`).Version)
	require.Equal(t, http.StatusOK, w.do("DELETE", "/v1/secrets/web/git?force=true", "").status)
}
