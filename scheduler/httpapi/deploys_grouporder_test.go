package httpapi_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

func TestGroup_WorkflowBeforeItsJob(t *testing.T) { bubble.Run(t, testGroup_WorkflowBeforeItsJob) }
func testGroup_WorkflowBeforeItsJob(t *testing.T) {
	w := begin(t)
	job := `{"job":"ci/prod/test",` + batch[1:]
	const workflow = `{"job":"ci/prod/all","kind":"workflow","tasks":{"test":{"run":"ci/prod/test"}}}`
	for _, first := range []string{"ci/prod/test", "ci/prod/all"} { // once the job exists, the given order works
		w.do("POST", "/v1/deploy-groups", `{"specs":[`+workflow+","+job+`]}`)
		g := read[api.Page[api.DeployGroup]](w, "/v1/deploy-groups").Items[0]
		require.Equal(t, api.DeploySucceeded, g.State, g.Reason)
		require.Equal(t, first, g.Members[0].Job)
	}

	waiting := func(name, other string) string {
		return `{"job":"ci/prod/` + name + `","kind":"workflow","tasks":{"test":{"run":"ci/prod/test"}},
			"after":[{"job":"ci/prod/` + other + `","interval":"latest"}]}`
	}
	for _, path := range []string{"/v1/deploy-groups/plan", "/v1/deploy-groups"} {
		require.Contains(t, w.do("POST", path, `{"specs":[`+waiting("a", "b")+","+waiting("b", "a")+`]}`).body,
			"ci/prod/a and this workflow need each other")
	}
}
