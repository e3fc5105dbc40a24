package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

func TestImportDeploy_LogsDifferencesAndListsTheFlags(t *testing.T) {
	t.Parallel()
	jobs := []*migrate.Job{{Spec: &api.Spec{Job: "shop/prod/a"}}, {Spec: &api.Spec{Job: "shop/prod/b"}}}
	for _, j := range jobs {
		j.AddNote(migrate.Changed, "memory", "is limited")
		j.AddNote(migrate.Ignored, "version", "is obsolete")
		j.AddNote(migrate.Decide, "volumes[0]", "**starts empty** in %s", j.Spec.Job)
	}
	jobs[0].AddNote(migrate.Prepare, "secret", "store it")
	jobs[0].AddNote(migrate.Missing, "pid", "is left out")
	var log strings.Builder
	require.ErrorContains(t, new(importDeployFlags).review(&log, jobs), "\n  --accept 'volumes[0]' --accept pid")

	log.Reset()
	require.NoError(t, (&importDeployFlags{accepted: []string{"volumes[0]", "pid"}}).review(&log, jobs))
	require.Equal(t, `Changed:
  all: memory: is limited
Accepted:
  shop/prod/a: volumes[0]: starts empty in shop/prod/a
  shop/prod/a: pid: is left out
  shop/prod/b: volumes[0]: starts empty in shop/prod/b
The deploy requires:
  shop/prod/a: secret: store it
`, log.String())
}
