package httpapi_test

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

const watched = `"labels": {"tier": "front"}, "metrics": {"port": "http"}`

// list returns the jobs in the response to a request for endpoints, with their numbers of serving
// instances.
func (w *world) list(query string, headers ...string) map[string]int {
	w.Helper()
	a := w.do("GET", "/v1/endpoints"+query, "", headers...)
	require.Equal(w, http.StatusOK, a.status, a.body)
	var page api.Page[api.Endpoints]
	require.NoError(w, json.Unmarshal([]byte(a.body), &page))
	all := map[string]int{}
	for _, e := range page.Items {
		all[e.Job] = len(e.Endpoints)
	}
	return all
}

func TestDiscovery_ChoosesServices(t *testing.T) { bubble.Run(t, testDiscovery_ChoosesServices) }
func testDiscovery_ChoosesServices(t *testing.T) {
	w := begin(t)
	w.put("etl/prod/load", batch)
	for _, job := range []string{"web/prod/shop", "web/prod/api", "ads/prod/front"} {
		spec := site("")
		if job != "web/prod/api" {
			spec = site(watched)
		}
		w.deploy(job, spec)
		w.awaitDeployEnd(job, 1, api.DeploySucceeded)
	}
	require.Equal(t, map[string]int{"web/prod/shop": 2, "web/prod/api": 2, "ads/prod/front": 2}, w.list(""),
		"a batch job has none")
	require.Equal(t, map[string]int{"web/prod/shop": 2}, w.list("?job=web/prod/*&label=tier%3Dfront"))
	require.Equal(t, map[string]int{"web/prod/shop": 2, "ads/prod/front": 2}, w.list("?job=web/prod/shop&job=ads/*/*"))
	var page api.Page[api.Endpoints]
	require.NoError(t, json.Unmarshal([]byte(w.do("GET", "/v1/endpoints?limit=1", "").body), &page))
	require.Equal(t, map[string]int{"web/prod/shop": 2, "web/prod/api": 2}, w.list("?cursor="+page.Next))
	p := w.do("GET", "/v1/endpoints/prometheus?job=web/prod/*&job=web/*", "").problem(http.StatusUnprocessableEntity)
	require.Contains(t, p.Errors[0].Message, "write it as team/stage/name")

	targets := w.do("GET", "/v1/endpoints/prometheus", "").body
	require.Equal(t, 4, strings.Count(targets, `"targets"`), "of the two services with metrics")
	require.Equal(t, 6, strings.Count(w.do("GET", "/v1/endpoints/prometheus?port=http", "").body, `"targets"`))
	require.Equal(t, 1,
		strings.Count(w.do("GET", "/v1/endpoints/traefik?label=tier&job=web/*/*", "").body, `"servers"`))
}

func TestDiscovery_TasksKeepTheSettingsOfTheirVersion(t *testing.T) {
	bubble.Run(t, testDiscovery_TasksKeepTheSettingsOfTheirVersion)
}
func testDiscovery_TasksKeepTheSettingsOfTheirVersion(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(watched))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	next := w.watchServices("?label=tier%3Dback")
	require.Empty(t, next().Services)
	w.deploy(shop, site(`"labels": {"tier": "back"}, "metrics": {"port": "http", "path": "/new"},
		"update": {"strategy": "canary", "steps": [{"instances": 1, "manual": true}]}`))
	var canary discovery.Service
	for len(canary.Endpoints()) == 0 {
		canary = next().Services[0]
	}
	require.Len(t, canary.Instances, 1)
	require.Equal(t, map[string]string{"tier": "back"}, canary.Labels)

	old := w.list("")[shop] - 1
	require.Positive(t, old)
	require.Equal(t, map[string]int{shop: old}, w.list("?label=tier%3Dfront"))
	require.Equal(t, map[string]int{shop: 1}, w.list("?label=tier%3Dback"))
	require.Equal(t, old, strings.Count(w.do("GET", "/v1/endpoints/traefik?label=tier%3Dfront", "").body, `"url"`))
	targets := w.do("GET", "/v1/endpoints/prometheus", "").body
	require.Equal(t, 1, strings.Count(targets, `"__meta_perigee_label_tier":"back"`))
	require.Equal(t, 1, strings.Count(targets, `"__metrics_path__":"/new"`))
	require.Contains(t, targets, `"__meta_perigee_label_tier":"front"`)
}

// A caller who may read one team finds only that team's services.
func TestDiscovery_ShowsWhatTheCallerMaySee(t *testing.T) {
	bubble.Run(t, testDiscovery_ShowsWhatTheCallerMaySee)
}
func testDiscovery_ShowsWhatTheCallerMaySee(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, viewer := w.token("admin", "*"), w.token("viewer", "web")
	for _, job := range []string{"web/prod/shop", "ads/prod/front"} {
		a := w.do("PUT", "/v1/jobs/"+job, service, admin)
		require.Equal(t, http.StatusCreated, a.status, a.body)
	}
	require.Len(t, w.list("", admin), 2)
	require.Len(t, w.list("", viewer), 1)
	all, some := w.do("GET", "/v1/endpoints/traefik", "", admin), w.do("GET", "/v1/endpoints/traefik", "", viewer)
	require.Contains(t, all.body, "ads_prod_front_http")
	require.NotContains(t, some.body, "ads")
	require.Contains(t, some.body, "web_prod_shop_http")
	require.NotEqual(t, all.header.Get("ETag"), some.header.Get("ETag"))
	w.do("GET", "/v1/endpoints/traefik", "").problem(http.StatusUnauthorized)
}

// A client that already has the response gets 304 until something in it changes.
func TestDiscovery_NotModifiedUntilChange(t *testing.T) {
	bubble.Run(t, testDiscovery_NotModifiedUntilChange)
}
func testDiscovery_NotModifiedUntilChange(t *testing.T) {
	w := begin(t)
	w.deploy(shop, site(watched))
	w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	const path = "/v1/endpoints/prometheus"
	first := w.do("GET", path, "")
	etag := first.header.Get("ETag")
	w.put("etl/prod/load", batch) // not in the response
	second := w.do("GET", path, "", "If-None-Match: "+etag)
	require.Equal(t, http.StatusNotModified, second.status)
	require.Empty(t, second.body)
	zipped := w.do("GET", path, "", "Accept-Encoding: deflate, gzip;q=0.5")
	require.Equal(t, "gzip", zipped.header.Get("Content-Encoding"))
	plain, err := gzip.NewReader(strings.NewReader(zipped.body))
	require.NoError(t, err)
	text, err := io.ReadAll(plain)
	require.NoError(t, err)
	require.Equal(t, first.body, string(text))
	require.Empty(t, w.do("GET", path, "", "Accept-Encoding: gzip;q=0").header.Get("Content-Encoding"))

	_, err = w.ScaleJob(ctx, shop, 1, client.WriteOptions{})
	require.NoError(t, err)
	next := w.do("GET", path, "", "If-None-Match: "+etag)
	require.Equal(t, http.StatusOK, next.status)
	require.EqualValues(t, 1, strings.Count(next.body, `"targets"`))
}

// A watch reports all services, and then each change, addition and removal.
func TestDiscovery_Watch(t *testing.T) { bubble.Run(t, testDiscovery_Watch) }
func testDiscovery_Watch(t *testing.T) {
	w := begin(t)
	w.put("web/prod/one", service)
	next := w.watchServices("?job=web/*/*&label=tier")
	first := next()
	require.True(t, first.Whole)
	require.Equal(t, "web/prod/one", first.Services[0].Job)
	require.Equal(t, []string{"http", "admin"}, first.Services[0].Ports)

	until := func(desc string, holds func(*discovery.Change) bool) {
		t.Helper()
		for change := next(); !holds(change); change = next() {
			require.False(t, change.Whole, desc)
		}
	}
	w.put("web/prod/other", batch)
	w.put("web/prod/two", site(watched))
	until("a new one is reported, with its instances", func(c *discovery.Change) bool {
		require.Empty(t, c.Gone)
		for _, s := range c.Services {
			if s.Job == "web/prod/two" && len(s.Endpoints()) == 2 {
				return true
			}
		}
		return false
	})
	w.put("web/prod/two", site(`"labels": {}`))
	until("it has the label no more", func(c *discovery.Change) bool {
		return len(c.Gone) == 1 && c.Gone[0] == "web/prod/two"
	})
	_, err := w.RemoveJob(ctx, "web/prod/one", client.WriteOptions{})
	require.NoError(t, err)
	until("it is removed", func(c *discovery.Change) bool { return len(c.Gone) == 1 && c.Gone[0] == "web/prod/one" })
}

// watchServices opens a stream of changes, and returns a function that reads them.
func (w *world) watchServices(query string) func() *discovery.Change {
	w.Helper()
	reading, stop := context.WithTimeout(ctx, timeout)
	w.Cleanup(stop)
	r, err := http.NewRequestWithContext(reading, "GET", w.url+"/v1/endpoints/watch"+query, nil)
	require.NoError(w, err)
	resp, err := http.DefaultClient.Do(r)
	require.NoError(w, err)
	w.Cleanup(func() { resp.Body.Close() })
	lines := bufio.NewReader(resp.Body)
	return func() *discovery.Change {
		w.Helper()
		for {
			line, err := lines.ReadString('\n')
			require.NoError(w, err)
			if data, ok := strings.CutPrefix(line, "data: "); ok {
				change := new(discovery.Change)
				require.NoError(w, json.Unmarshal([]byte(data), change))
				return change
			}
		}
	}
}

// A deploy and its plan both warn of settings that a service discovery consumer cannot receive.
func TestWarnings_ForDiscoveryConsumers(t *testing.T) {
	bubble.Run(t, testWarnings_ForDiscoveryConsumers)
}
func testWarnings_ForDiscoveryConsumers(t *testing.T) {
	w := begin(t)
	spec := strings.Replace(service, "{", `{"metrics": {"port": "http", "path": "/federate?match[]=up"},`, 1)
	const warning = `metrics.path: Prometheus scrapes without \"match[]\"`
	require.Contains(t, w.do("POST", "/v1/jobs/web/prod/hello/plan", spec).body, warning)
	require.Contains(t, w.do("PUT", "/v1/jobs/web/prod/hello", spec).body, warning)
	w.awaitRunning("web/prod/hello", 2)
	found := w.do("GET", "/v1/endpoints/prometheus", "").body
	require.Contains(t, found, `"__metrics_path__":"/federate"`)
	require.NotContains(t, found, "__param_")
}
