package aurora

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/migrate/aurora/auroratest"
	"github.com/perigee-sched/perigee/migrate/schematest"
)

func TestImport_RisksNeedADecision(t *testing.T) {
	t.Parallel()
	type object = auroratest.Object
	run, retried := aProcess("run", "./run"), aProcess("run", "./run", "max_failures", 3)
	charge, order := aProcess("charge", "./charge"), [][]string{{"charge", "run"}}
	image := object{"mesos": object{"image": object{"docker": object{"name": "shop/a", "tag": "1"}}}}
	for _, c := range []struct {
		job  auroratest.Job
		want string
	}{
		{auroratest.Job{Processes: []object{retried}}, ""},
		{auroratest.Job{Processes: []object{charge, run}, Order: order}, ""},
		{auroratest.Job{Processes: []object{charge, retried}, Order: order}, "`retries: 0`"},
		{auroratest.Job{Processes: []object{run}, Cron: "0 1 * * *"}, "`aurora cron deschedule east/web/prod/a`"},
		{auroratest.Job{Processes: []object{aProcess("run", "TOKEN=hunter2 ./run")}}, "command: seems to have a secret"},
		{auroratest.Job{Processes: []object{run}, Config: object{"container": image}}, "`image: docker.io/shop/a:1`"},
		{auroratest.Job{Processes: []object{run}, Config: object{
			"mesosFetcherUris": []object{{"value": "ftp://ann:hunter2@example.com/a"}},
		}}, "mesos_fetcher_uris: ftp://ann:***@"},
	} {
		c.job.Role, c.job.Environment, c.job.Name = "web", "prod", "a"
		read, err := FetchJobs(t.Context(), newServer(auroratest.Serve(t, c.job).URL), nil)
		require.NoError(t, err)
		got := schematest.Decisions(Translate(read, "", "")...)
		assert.Contains(t, got, c.want)
		assert.Equal(t, c.want == "", got == "", got)
		assert.NotContains(t, got, "hunter2")
	}
}

func TestCron_StartsNoMissedRun(t *testing.T) {
	t.Parallel()
	job := auroratest.Job{Role: "web", Environment: "prod", Name: "a", Cron: "0 1 * * *",
		Processes: []auroratest.Object{aProcess("run", "./run")}}
	read, err := FetchJobs(t.Context(), newServer(auroratest.Serve(t, job).URL), nil)
	require.NoError(t, err)
	require.EqualValues(t, "skip", Translate(read, "", "")[0].Spec.Schedule.Missed)
}

func TestDockerParameters_ReportAnAnonymousVolume(t *testing.T) {
	t.Parallel()
	jobs := translateClientJob(t, schematest.Set(t, []byte(baseJob), "container",
		`{"image": "a:1", "parameters": [{"name": "volume", "value": "/cache"}]}`))
	require.Contains(t, fmt.Sprint(jobs[0].Notes), "/cache is writable scratch space")
}
