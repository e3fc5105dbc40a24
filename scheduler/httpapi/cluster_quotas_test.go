package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestQuota(t *testing.T) { bubble.Run(t, testQuota) }
func testQuota(t *testing.T) {
	w := begin(t)
	w.put("web/prod/hello", service)
	w.put("web/devel/build", batch)
	require.Equal(t, http.StatusOK,
		w.do("PUT", "/v1/quotas/web", `{"production":{"cpus":0.5,"memory":"1GiB"},"weight":2}`).status)

	q := read[api.Quota](w, "/v1/quotas/web")
	require.InDelta(t, 0.5, *q.Production.CPUs, 0)
	require.Equal(t, api.GiB, *q.Production.Memory)
	require.Nil(t, q.Other)
	require.InDelta(t, 2, q.Weight, 0)
	require.Equal(t, api.Resources{CPUs: 0.2, Memory: 128 * api.MiB}, q.ProductionUsed,
		"two instances, without their executors")
	require.Len(t, read[api.Page[api.Quota]](w, "/v1/quotas").Items, 1)

	p := w.do("PUT", "/v1/jobs/web/prod/more",
		`{"kind":"service","command":"./more","instances":4,"resources":{"cpus":0.1,"memory":"64MiB"}}`).
		problem(http.StatusConflict)
	require.Equal(t, "the quota of team web in production would be exceeded: "+
		"0.2 of 0.5 CPUs are used, and this needs 0.4; "+
		"it is used by web/prod/hello (0.2 CPUs, 128MiB memory, 4 ports)", p.Detail)
	require.Equal(t, http.StatusOK, w.do("DELETE", "/v1/quotas/web", "").status)
	w.do("DELETE", "/v1/quotas/web", "").problem(http.StatusNotFound)
	w.do("GET", "/v1/quotas/nobody", "").problem(http.StatusNotFound)
}

func TestQuota_BadInput(t *testing.T) { bubble.Run(t, testQuota_BadInput) }
func testQuota_BadInput(t *testing.T) {
	w := begin(t)
	for _, c := range []struct{ body, want string }{
		{`{"weight":-1}`, "body.weight: is -1: it must be from 0.01 to 100"},
		{`{"other":{"cpus":-4}}`, "body.other.cpus: must be from 0 to 10^12; leave cpus out for no limit"},
	} {
		p := w.do("PUT", "/v1/quotas/web", c.body).problem(http.StatusUnprocessableEntity)
		require.Equal(t, c.want, p.Errors[0].Location+": "+p.Errors[0].Message)
	}
	w.do("PUT", "/v1/quotas/Web", `{}`).problem(http.StatusNotFound)
}

func TestUpdateQuota_KeepsTheRest(t *testing.T) { bubble.Run(t, testUpdateQuota_KeepsTheRest) }
func testUpdateQuota_KeepsTheRest(t *testing.T) {
	w := begin(t)
	for _, step := range [][3]string{
		{"PATCH", `{"production":{"cpus":4}}`, "cpus=4||1"},
		{"PATCH", `{"weight":2.5}`, "cpus=4||2.5"},
		{"PATCH", `{"other":{"cpus":1}}`, "cpus=4|cpus=1|2.5"},
		{"PATCH", `{"production":{}}`, "|cpus=1|2.5"},
		{"PUT", `{"production":{"cpus":2}}`, "cpus=2||1"},
	} {
		require.Equal(t, http.StatusOK, w.do(step[0], "/v1/quotas/web", step[1]).status)
		q := read[api.Quota](w, "/v1/quotas/web")
		require.Equal(t, step[2], fmt.Sprintf("%v|%v|%v", q.Production, q.Other, q.Weight))
	}
	audit := w.recentEvents(api.AuditType)[1].Audit
	require.Equal(t, `{"weight":1} {"weight":2.5}`, fmt.Sprintf("%s %s", audit.Before, audit.After))
}
