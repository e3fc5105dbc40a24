package httpapi_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

func TestQuarantine(t *testing.T) { bubble.Run(t, testQuarantine) }
func testQuarantine(t *testing.T) {
	const job, path, release = "alpha/prod/load", "/v1/jobs/alpha/prod/load", "/v1/quarantines/release"
	w := begin(t, withAccess(httpapi.ReadsTeam), withHistory)
	admin, alpha := w.token("admin", "*"), w.token("operator", "alpha")
	require.Equal(t, http.StatusCreated, w.do("PUT", path, batch, alpha).status)
	for _, o := range []core.Owner{
		{Kind: api.QuarantineJob, Name: job}, {Kind: api.QuarantineRepository, Name: "ops"},
	} {
		w.execute(core.Request{Op: core.Quarantine{Owner: o, Reason: "it failed"}})
	}

	for header, want := range map[string]int{
		admin: 2, alpha: 1, w.token("admin", "alpha", "devel"): 0, w.token("admin", "beta"): 0,
	} {
		listed := read[api.Page[api.Quarantine]](w, "/v1/quarantines", header).Items
		require.Len(t, listed, want)
		require.ElementsMatch(t, listed, read[api.Summary](w, "/v1/summary", header).Quarantines)
	}
	require.Equal(t, "it failed", read[api.Job](w, path, alpha).Quarantine.Reason)
	require.NotNil(t, read[api.Page[api.Job]](w, "/v1/jobs", alpha).Items[0].Quarantine)
	p := w.do("POST", path+"/pause", "{}", alpha).problem(http.StatusConflict)
	require.Equal(t, "urn:perigee:quarantined", p.Type)
	require.Equal(t, "alpha/prod/load is quarantined, so nothing was changed: it failed. "+
		"An operator releases it with `perigee quarantine remove alpha/prod/load`", p.Detail)

	w.do("POST", release, `{"name":"`+job+`"}`, alpha).problem(http.StatusForbidden)
	w.do("POST", release, `{"name":"`+job+`","kind":"task"}`, admin).problem(http.StatusUnprocessableEntity)
	w.do("POST", release, `{}`, admin).problem(http.StatusUnprocessableEntity)
	require.JSONEq(t, `{"changed":true}`, w.do("POST", release, `{"name":"`+job+`"}`, admin).body)
	w.do("POST", release, `{"name":"`+job+`"}`, admin).problem(http.StatusNotFound)
	require.Nil(t, read[api.Job](w, path, alpha).Quarantine)
	require.Equal(t, http.StatusOK, w.do("POST", path+"/pause", "{}", alpha).status)
	w.awaitHistory()
	require.Contains(t, w.do("GET", "/v1/audit", "", alpha).body, "release-quarantine")
}
