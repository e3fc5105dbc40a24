package httpapi_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// find returns search results as "kind title (matched)".
func (w *world) find(query string) []string {
	w.Helper()
	found, err := w.Search(ctx, query, 0)
	require.NoError(w, err)
	all := []string{}
	for _, r := range found.Items {
		require.Equal(w, http.StatusOK, w.do("GET", r.Path, "").status, r.Path)
		all = append(all, fmt.Sprintf("%s %s (%s)", r.Kind, r.Title, r.Matched))
	}
	return all
}

func TestSearch(t *testing.T) { bubble.Run(t, testSearch) }
func testSearch(t *testing.T) {
	w := begin(t)
	w.put("web/prod/shop", strings.Replace(service, `"ports"`, `"owners":["ann@example.com"],"ports"`, 1))
	w.put("web/prod/workshop", batch)
	a := w.do("POST", "/v1/jobs/web/prod/cart/deploys",
		`{"spec": `+service+`, "author": "ben", "message": "Speed up the shop's cart",
		"links": {"commit": "https://git.example.com/web/commit/4be1c0ffee"}}`)
	require.Equal(t, http.StatusCreated, a.status, a.body)
	tasks := w.awaitRunning("web/prod/shop", 2)
	runs, err := w.StartRuns(ctx, "web/prod/workshop", []api.NewRun{{Group: "nightly-7"}}, client.WriteOptions{})
	require.NoError(t, err)
	run := "web/prod/workshop/" + runs.Runs[0]

	require.Equal(t, []string{"job web/prod/shop (name: web/prod/shop)",
		"deploy web/prod/cart 1 (message: Speed up the shop's cart)",
		"job web/prod/workshop (name: web/prod/workshop)"}, w.find("SHOP"), "whole words come first")
	require.Equal(t, []string{"deploy web/prod/cart 1 (author: ben)"}, w.find("ben shop"))
	require.Equal(t, []string{"job web/prod/cart (build: 4be1c0ffee)",
		"deploy web/prod/cart 1 (commit: https://git.example.com/web/commit/4be1c0ffee)"}, w.find("4be1c0"))
	require.Equal(t, []string{"job web/prod/shop (owner: ann@example.com)"}, w.find("ann@"))
	require.Equal(t, []string{"run " + run + " (group: nightly-7)"}, w.find("nightly"))
	require.Equal(t, []string{"agent host-1 (host: host-1)"}, w.find("host-1"))

	task := tasks[0]
	port := strconv.Itoa(int(task.Ports["admin"]))
	require.Equal(t, []string{"task " + task.ID + " (port: " + port + ")"}, w.find(port))
	require.Equal(t, "task "+task.ID+" (id: "+task.ID+")", w.find(task.ID)[0])
	require.Len(t, w.find(task.ID[:3]+" prod/shop"), 2, "the tasks of the shop by the beginning of their IDs")
	require.Equal(t, []string{"task " + task.ID + " (instance: web/prod/shop/" + strconv.Itoa(*task.Instance) + ")"},
		w.find("web/prod/shop/"+strconv.Itoa(*task.Instance)))
	deploy, err := w.Deploy(ctx, "web/prod/shop", 1)
	require.NoError(t, err)
	require.Equal(t, []string{"deploy web/prod/shop 1 (digest: " + deploy.Digest + ")"}, w.find(deploy.Digest[:12]))
	require.Empty(t, w.find("shop nothing-has-this"))

	few, err := w.Search(ctx, "web", 2)
	require.NoError(t, err)
	require.Len(t, few.Items, 2)
	require.True(t, few.More)
	require.Contains(t, w.do("GET", "/v1/search?q=+", "").problem(http.StatusUnprocessableEntity).Errors[0].Message,
		"has 0 words")
}

// The cached texts of searches follow jobs and runs that are added, changed and removed, even if one name
// is a prefix of another.
func TestSearch_FollowsChanges(t *testing.T) { bubble.Run(t, testSearch_FollowsChanges) }
func testSearch_FollowsChanges(t *testing.T) {
	w := begin(t)
	ran := map[string]string{}
	start := func(job, group string) {
		w.put(job, batch)
		runs, err := w.StartRuns(ctx, job, []api.NewRun{{Group: group}}, client.WriteOptions{})
		require.NoError(t, err)
		ran[job] = "run " + job + "/" + runs.Runs[0] + " (group: " + group + ")"
	}
	jobs := func(names ...string) (all []string) {
		for _, name := range names {
			all = append(all, "job "+name+" (name: "+name+")")
		}
		return all
	}
	start("etl/prod/load", "night-1")
	start("etl/prod/load-more", "night-2")
	require.ElementsMatch(t, []string{ran["etl/prod/load"], ran["etl/prod/load-more"]}, w.find("night"))
	require.ElementsMatch(t, jobs("etl/prod/load", "etl/prod/load-more"), w.find("etl/"))

	start("etl/prod/load-less", "night-3")
	start("etl/prod/clean", "night-4")
	require.Equal(t, http.StatusOK, w.do("PUT", "/v1/jobs/etl/prod/load-more?message=Twice",
		strings.Replace(batch, `{`, `{"owners":["ann@example.com"],`, 1)).status)
	_, err := w.RemoveJob(ctx, "etl/prod/load", client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, http.StatusNotFound, w.do("GET", "/v1/jobs/etl/prod/load", "").status)
	require.ElementsMatch(t, []string{ran["etl/prod/load-less"], ran["etl/prod/load-more"], ran["etl/prod/clean"]},
		w.find("night"))
	require.ElementsMatch(t, jobs("etl/prod/load-less", "etl/prod/load-more", "etl/prod/clean"), w.find("etl/"))
	require.Equal(t, []string{"job etl/prod/load-more (owner: ann@example.com)"}, w.find("ann"))
	require.Equal(t, []string{"deploy etl/prod/load-more 2 (message: Twice)"}, w.find("twice"))
}

func TestSearch_FindsWhatTheCallerMaySee(t *testing.T) {
	bubble.Run(t, testSearch_FindsWhatTheCallerMaySee)
}
func testSearch_FindsWhatTheCallerMaySee(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	admin, ours := w.token("admin", "*"), w.token("viewer", "web", "prod")
	for _, job := range []string{"web/prod/hello", "web/devel/hello", "shop/prod/hello"} {
		require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/"+job+"?message=hello", service, admin).status)
	}
	found := func(query, header string) (got api.SearchResults) {
		require.NoError(t,
			json.Unmarshal([]byte(w.do("GET", "/v1/search?q="+url.QueryEscape(query), "", header).body), &got))
		return got
	}
	require.Len(t, found("hello", admin).Items, 6)
	require.Len(t, found("hello", ours).Items, 2)
	running := 0
	for _, r := range found("i1-", admin).Items {
		if r.State == "running" {
			running++
		}
	}
	require.EqualValues(t, 6, running, "all run")
	require.Len(t, found("i1-", ours).Items, 2)
	var page api.Page[api.Task]
	require.NoError(t, json.Unmarshal([]byte(w.do("GET", "/v1/tasks?team=shop", "", admin).body), &page))
	port := fmt.Sprint(page.Items[0].Ports["http"])
	require.Len(t, found(port, admin).Items, 1)
	require.Empty(t, found(port, ours).Items)
}
