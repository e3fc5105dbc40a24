package migrate

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func constrainedService(name string, constraints ...string) *Job {
	return &Job{Spec: &api.Spec{Job: name, Kind: api.KindService, Constraints: constraints}}
}

func TestDedications_GiveTheCommands(t *testing.T) {
	t.Parallel()
	const both = " --to 'db/*/*' --to 'shop/*/*'`"
	for text, want := range map[string][]string{
		"dedicated = shop/a":         nil,
		"dedicated = */web":          nil,
		`dedicated = "db/a,shop/b"`:  nil,
		"dedicated != db/a":          nil,
		"rack = db/a":                nil,
		"dedicated = db/a":           {"dedicated=db/a" + both},
		`dedicated =~ "db/a"`:        {"dedicated=db/a" + both},
		`dedicated = "db/it's $x"`:   {`'dedicated=db/it'\''s $x'` + both},
		`dedicated = "db/a,web/b"`:   {"dedicated=db/a,web/b --to 'db/*/*' --to 'shop/*/*' --to 'web/*/*'`"},
		"dedicated = /a":             {"dedicated=/a --to 'shop/*/*'`"},
		"dedicated in (db, shop, z)": {"dedicated=db" + both, "dedicated=z --to 'shop/*/*' --to 'z/*/*'`"},
		`dedicated =~ "db.*"`:        {"dedicated=VALUE --to 'shop/*/*'`"},
		"has dedicated":              {"dedicated=VALUE --to 'shop/*/*'`"},
	} {
		j := constrainedService("shop/prod/a", text)
		reportDedications([]*Job{j})
		require.Len(t, j.Notes, len(want), text)
		for i, arguments := range want {
			assert.Contains(t, j.Notes[i].Detail, "`perigee agent dedicate "+arguments, text)
		}
	}
}

func TestDedications_OneCommandAdmitsAllTeams(t *testing.T) {
	t.Parallel()
	const onDB = "dedicated = db/a"
	admitted := constrainedService("db/prod/a", onDB)
	service := constrainedService("shop/prod/a", onDB)
	workflow := &Job{Spec: &api.Spec{Job: "etl/prod/a", Kind: api.KindWorkflow,
		Tasks: map[string]*api.WorkflowTask{"load": {Spec: api.Spec{Constraints: []string{onDB}}}}}}
	reportDedications([]*Job{admitted, service, workflow, constrainedService("shop/prod/b", onDB)})

	require.Empty(t, admitted.Notes)
	require.Contains(t, service.Notes[0].Detail, "dedicated=db/a --to 'db/*/*' --to 'etl/*/*' --to 'shop/*/*'`")
	require.Equal(t, service.Notes[0].Detail, workflow.Notes[0].Detail)
	require.Equal(t, Prepare, service.Notes[0].Urgency)
	require.Equal(t, Decide, workflow.Notes[0].Urgency, "its deploy succeeds although no run can start")
}
