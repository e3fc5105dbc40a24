package aurora

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate"
	"github.com/perigee-sched/perigee/migrate/aurora/auroratest"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

// importDedicated imports a service of the role db_team with a constraint on the attribute dedicated.
func importDedicated(t *testing.T, team string, negated bool, values ...string) *migrate.Job {
	t.Helper()
	job := auroratest.Job{Role: "db_team", Environment: "prod", Name: "a", Service: true,
		Processes: []auroratest.Object{aProcess("run", "./run")},
		Config:    auroratest.Object{"constraints": []any{valueConstraint("dedicated", negated, values...)}}}
	read, err := FetchJobs(t.Context(), newServer(auroratest.Serve(t, job).URL), nil)
	require.NoError(t, err)
	return Translate(read, team, "")[0]
}

func TestDedicated_AdmittedTeamNeedsNothing(t *testing.T) {
	t.Parallel()
	for team, value := range map[string]string{"": "db_team/redis", "shop": "*/redis"} {
		j := importDedicated(t, team, false, value)
		require.Equal(t, []string{"dedicated = " + value}, j.Spec.Constraints)
		require.NotContains(t, schematest.Report(t, j), "dedicate")
	}
}

func TestDedicated_OtherTeamNeedsACommandForEachValue(t *testing.T) {
	t.Parallel()
	report := schematest.Report(t, importDedicated(t, "shop", false, "db_team/a", "db_team/b"))
	require.Contains(t, report, "`perigee agent dedicate dedicated=db_team/a --to 'db-team/*/*' --to 'shop/*/*'`")
	require.Contains(t, report, "`perigee agent dedicate dedicated=db_team/b --to 'db-team/*/*' --to 'shop/*/*'`")
}

func TestDedicated_NegationNeedsADecision(t *testing.T) {
	t.Parallel()
	require.Contains(t, schematest.Decisions(importDedicated(t, "", true, "db_team/a")), "`dedicated: true`")
}
