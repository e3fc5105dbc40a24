package httpapi_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

func TestDeploy_SetsItsPools(t *testing.T) { bubble.Run(t, testDeploy_SetsItsPools) }
func testDeploy_SetsItsPools(t *testing.T) {
	const spec = `{"job":"data/prod/etl","kind":"workflow",
		"tasks":{"load":{"command":"./load","pool":"db","resources":{"cpus":0.1,"memory":"64MiB"}}}}`
	for path, specs := range map[string]string{
		"/v1/jobs/data/prod/etl/deploys": `"spec":` + spec, "/v1/deploy-groups": `"specs":[` + spec + `]`,
	} {
		w := begin(t, withAccess(httpapi.ReadsTeam))
		team, stage := w.token("deployer", "data"), w.token("deployer", "data", "prod")
		deploy := func(pools, token string) response {
			return w.do("POST", path, `{`+specs+`,"pools":{`+pools+`}}`, token)
		}
		const db = `"data/db":{"slots":2,"stages":["prod"]}`
		deploy(db, stage).problem(http.StatusForbidden)
		deploy(db+`,"web/db":{"slots":1}`, team).problem(http.StatusForbidden)
		tooMany := db
		for i := range 100 {
			tooMany += fmt.Sprintf(`,"data/p%d":{"slots":1}`, i)
		}
		for _, pools := range []string{
			`"data/other":{"slots":1}`, `"data/db":{"slots":0}`, `"db":{"slots":1}`, tooMany,
		} {
			deploy(pools, team).problem(http.StatusUnprocessableEntity)
		}
		require.Empty(t, read[api.Page[api.Pool]](w, "/v1/pools", team).Items, "a rejected deploy sets no pool")

		require.Equal(t, http.StatusCreated, deploy(db, team).status)
		require.Equal(t, api.DeploySucceeded, read[api.Job](w, "/v1/jobs/data/prod/etl", team).LatestDeploy.State)
		audit := w.recentEvents(api.AuditType)
		require.Equal(t, "data/db", audit[len(audit)-1].Object)
		require.Less(t, deploy(db, stage).status, 300, "an unchanged pool needs no permission")
		deploy(`"data/db":{"slots":3}`, stage).problem(http.StatusForbidden)
		deploy(`"data/db":{"slots":3,"stages":["devel"]}`, team).problem(http.StatusConflict)
		require.EqualValues(t, 2, w.engine.View().Pool("data/db").Slots)
		deploy(`"data/db":{"slots":3}`, team)
		require.EqualValues(t, 3, w.engine.View().Pool("data/db").Slots, "also with an unchanged spec")
	}
}
