package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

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
