package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestReport_GivesTheGrantsForUsers(t *testing.T) {
	t.Parallel()
	report := func(specs ...api.Spec) string {
		var jobs []*Job
		for _, spec := range specs {
			jobs = append(jobs, &Job{Spec: &spec})
		}
		text, _ := renderReport("Aurora", jobs)
		return text
	}
	inImage := api.Spec{Job: "web/prod/proxy", User: "nginx", Image: "nginx:1"}
	require.NotContains(t, report(inImage, api.Spec{Job: "web/prod/site"}), "granted_users")
	require.Contains(t, report(inImage, api.Spec{Job: "web/prod/a", User: "www"}, api.Spec{Job: "web/prod/b", User: "www"},
		api.Spec{Job: "etl/prod/flow", Kind: api.KindWorkflow,
			Tasks: map[string]*api.WorkflowTask{"load": {Spec: api.Spec{Command: "load", User: "etl"}}}}),
		"jobs:\n  granted_users: \"etl/prod/*=etl, web/prod/*=www\"\n")
}
