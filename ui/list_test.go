package ui_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/ui"
)

// newSiteWithHistory has no agents, and lets everybody do everything.
func newSiteWithHistory(t *testing.T) (*browser, *client.Client) {
	s := newSite(t, "hush", func(s *site) {
		s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
		s.config.Limits.Requests, s.config.Webhooks.AllowedNetworks = 0, "127.0.0.1/32"
		s.config.History.URL = "sqlite://" + filepath.Join(t.TempDir(), "history.db")
	})
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	return s.browse(), c
}

func batchSpec(job string) *api.Spec {
	return &api.Spec{Job: job, Kind: api.KindBatch, Command: "true",
		Resources: api.Resources{CPUs: 1, Memory: 64 * api.MiB}}
}

// click follows the link with a label.
func (b *browser) click(from page, label string) page {
	b.Helper()
	link := regexp.MustCompile(`href="([^"]*)"[^>]*>` + label + `</a>`).FindStringSubmatch(from.text)
	require.NotNil(b, link, "%s has no link %q", from.url, label)
	return b.open(link[1])
}

// collect returns the matches of a pattern on all pages of a list.
func (b *browser) collect(first page, pattern string) (all []string) {
	b.Helper()
	for p := first; ; p = b.click(p, "Next page") {
		all = append(all, regexp.MustCompile(pattern).FindAllString(p.text, -1)...)
		if !strings.Contains(p.text, "Next page") {
			return all
		}
	}
}

// await opens a page until it has a text.
func (b *browser) await(path, text string) (p page) {
	b.Helper()
	deadline, tick := time.Now().Add(time.Minute), time.Tick(20*time.Millisecond)
	for ; !strings.Contains(p.text, text); <-tick {
		require.True(b, time.Now().Before(deadline), "%s lacks %q:\n%s", path, text, p.text)
		p = b.open(path)
	}
	return p
}

func TestLists_ReachEveryRow(t *testing.T) {
	t.Parallel()
	const job, rows = "ci/devel/test", 103
	b, c := newSiteWithHistory(t)
	consumer := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(consumer.Close)
	_, err := c.PutJob(t.Context(), batchSpec(job), client.PutOptions{})
	require.NoError(t, err)
	var writers errgroup.Group // concurrent writes share their journal entries
	writers.SetLimit(16)
	var runs []api.NewRun
	for i := range rows {
		name := fmt.Sprintf("row-%03d", i)
		runs = append(runs, api.NewRun{Group: name})
		writers.Go(func() error {
			ctx, o, spec := t.Context(), client.WriteOptions{}, batchSpec(job)
			spec.Command = "echo " + name
			_, tokenErr := c.CreateToken(ctx, api.TokenRequest{Team: "ci", Role: "viewer", Description: name}, o)
			_, webhookErr := c.CreateWebhook(ctx, api.WebhookRequest{
				Team: fmt.Sprint("team", i%2), URL: consumer.URL + "/" + name, Types: []string{"volume.*"},
			}, o)
			_, deployErr := c.StartDeploy(ctx, &api.DeployRequest{Spec: spec, Message: name}, o)
			return errors.Join(tokenErr, webhookErr, deployErr)
		})
	}
	require.NoError(t, writers.Wait())
	_, err = c.StartRuns(t.Context(), job, runs, client.WriteOptions{})
	require.NoError(t, err)
	const row = `[>/]row-\d+`
	require.Len(t, b.collect(b.open("/ui/tokens"), row), rows)
	require.Len(t, b.collect(b.open("/ui/tokens?text=ROW-10+"), row), 3)
	require.Len(t, b.collect(b.open("/ui/webhooks"), row), rows)
	require.Contains(t, b.open("/ui/tokens").text, "<h1>Tokens</h1>", "no count that is only that of the page")
	require.Len(t, b.collect(b.click(b.open("/ui/jobs/"+job+"/runs"), "All groups"), row), rows)
	b.await("/ui/jobs/"+job+"/deploys", "Next page")
	require.Len(t, b.collect(b.click(b.open("/ui/jobs/"+job), "All deploys"), row), rows)
}

func TestRunGroups_AreListedAfterTheyLeftTheLiveState(t *testing.T) {
	t.Parallel()
	const job = "ci/devel/test"
	b, c := newSiteWithHistory(t)
	_, err := c.PutJob(t.Context(), batchSpec(job), client.PutOptions{})
	require.NoError(t, err)
	_, err = c.StartRuns(t.Context(), job, []api.NewRun{{Group: "build-7"}, {Group: "build-7"}}, client.WriteOptions{})
	require.NoError(t, err)
	_, err = c.RemoveJob(t.Context(), job, client.WriteOptions{})
	require.NoError(t, err)

	found := b.await("/ui/search?q=build-7", "2 of 2 finished")
	require.NotContains(t, found.text, `href="/ui/jobs/`+job+`"`, "the job has no page")
	require.NotContains(t, b.open("/ui/audit?job=TEST").text, `href="/ui/jobs/`+job+`"`)

	_, err = c.PutJob(t.Context(), batchSpec(job), client.PutOptions{})
	require.NoError(t, err)
	for _, list := range []string{"/runs", "/run-groups"} {
		require.Len(t, b.collect(b.open("/ui/jobs/"+job+list), `>build-7</a></td><td><time`), 1, list)
	}
}

func TestFilters_KeepThePageIfTheyAreBad(t *testing.T) {
	t.Parallel()
	b, c := newSiteWithHistory(t)
	_, err := c.PutJob(t.Context(), batchSpec("ci/devel/test"), client.PutOptions{})
	require.NoError(t, err)
	for address, want := range map[string]string{
		"/ui/history?agent=h1&job=[":           `value="h1"`,
		"/ui/history?agent=h1&text=--":         `value="h1"`,
		"/ui/audit?actor=ann&from=soon":        `value="ann"`,
		"/ui/jobs?team=ci&name=[":              `value="ci"`,
		"/ui/jobs?team=ci&state=no":            `value="ci"`,
		"/ui/jobs/ci/devel/test/runs?state=no": "All states",
		"/ui/search?q=a+b+c+d+e+f+g+h+i":       `value="a b c`,
	} {
		p := b.open(address)
		require.Equal(t, http.StatusOK, p.status, address)
		require.Contains(t, p.text, want, address)
		require.Contains(t, p.text, `class="filter-error"`, address)
		require.NotContains(t, p.text, " matches.", address)
	}
	require.Contains(t, b.open("/ui/jobs/ci/devel/test/logs?plain=yes&instance=x").text, `value="x"`)
}

// renderOver returns a page over an API that has a fixed response for each path, and whose history is down.
func renderOver(t *testing.T, address string, responses map[string]any) string {
	t.Helper()
	responses["/v1/whoami"] = api.Caller{Everything: true}
	pages, err := ui.New(ui.Options{API: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch response := responses[r.URL.Path].(type) {
		case string:
			fmt.Fprint(w, response)
		case nil:
			p := api.Problem{Status: http.StatusNotFound, Title: "Not found"}
			if strings.HasPrefix(r.URL.Path, "/v1/history") || r.URL.Path == "/v1/audit" {
				p = api.Problem{Status: http.StatusServiceUnavailable, Type: "urn:perigee:history-unavailable",
					Detail: "disk is full"}
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(p.Status)
			_ = json.NewEncoder(w).Encode(p)
		default:
			_ = json.NewEncoder(w).Encode(response)
		}
	})})
	require.NoError(t, err)
	w := httptest.NewRecorder()
	pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, address, nil))
	require.Equal(t, http.StatusOK, w.Code, "%s: %s", address, w.Body)
	return html.UnescapeString(w.Body.String())
}

func TestLists_NameAHistoryThatIsDown(t *testing.T) {
	t.Parallel()
	const job = "/jobs/ci/devel/test"
	for _, address := range []string{
		"/ui/history", "/ui/audit", "/ui/search?q=x", "/ui" + job + "/runs", "/ui" + job + "/run-groups",
		"/ui" + job + "/deploys",
	} {
		text := renderOver(t, address, map[string]any{
			"/v1/search":                api.SearchResults{HistoryProblem: "disk is full"},
			"/v1" + job:                 api.Job{Job: "ci/devel/test"},
			"/v1" + job + "/runs":       api.Page[api.Run]{Older: "/v1/history/runs"},
			"/v1" + job + "/run-groups": api.Page[api.RunGroup]{},
			"/v1" + job + "/deploys":    api.Page[api.Deploy]{},
		})
		require.Contains(t, text, "missing here: disk is full", address)
		require.NotContains(t, text, `class="empty"`, address)
	}
}

func TestWebhookPage_CountsAllDeadLettersAndFollowsTheState(t *testing.T) {
	t.Parallel()
	webhook := api.Webhook{ID: "w1", Team: "shop", Types: []string{"deploy.*"}, DeadLetters: 128}
	text := renderOver(t, "/ui/webhooks/w1", map[string]any{
		"/v1/webhooks/w1":              webhook,
		"/v1/webhooks/w1/deliveries":   api.WebhookDeliveries{},
		"/v1/webhooks/w1/dead-letters": api.Page[api.DeadLetter]{Items: make([]api.DeadLetter, 100), Next: "c"},
	})
	for _, want := range []string{
		"Dead letters <small>128", "Next page", ">shop<", ">deploy.*<", `data-part="actions"`,
	} {
		require.Contains(t, text, want)
	}
}
