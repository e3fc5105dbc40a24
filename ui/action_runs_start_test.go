package ui_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestRunAgain_ChangesNoValueUnasked(t *testing.T) {
	t.Parallel()
	const job, query = "etl/devel/purge", "\nDELETE FROM t -- old rows\r\nWHERE age > 30\n"
	s, c := newSiteWithPendingJob(t, 0)
	deploy := func(stages ...string) {
		spec := &api.Spec{Job: job, Kind: api.KindBatch, Command: "true",
			Resources: api.Resources{CPUs: 1000, Memory: 64 * api.MiB},
			Parameters: map[string]api.Parameter{
				"query": {}, "suffix": {Default: new("_old")}, "stage": {Values: stages},
			}}
		_, err := c.StartDeploy(t.Context(), &api.DeployRequest{Spec: spec}, client.WriteOptions{})
		require.NoError(t, err)
	}
	deploy("prod", "test")
	parameters := map[string]string{"query": query, "suffix": "", "stage": "test"}
	started, err := c.StartRuns(t.Context(), job, []api.NewRun{{Group: "g", Parameters: parameters}},
		client.WriteOptions{})
	require.NoError(t, err)
	original := started.Runs[0]
	_, err = c.CancelRun(t.Context(), job, original, client.WriteOptions{})
	require.NoError(t, err)
	newest := func() api.Run {
		runs, err := c.Runs(t.Context(), job, client.RunFilter{})
		require.NoError(t, err)
		return runs.Items[0]
	}

	b, form := s.browse(), host+"/ui/jobs/"+job+"/do/run?like="+original
	require.Contains(t, b.open(form).text, "required>\n"+query+"</textarea>", "a browser drops the first line feed")
	values := url.Values{"parameter.query": {"\r\nDELETE FROM t -- old rows\r\nWHERE age > 30\r\n"},
		"parameter.suffix": {""}, "parameter.stage": {"prod"}}
	require.Contains(t, b.submit(form, values).text, "this is a new run, since its parameter stage differs")
	require.Empty(t, newest().RerunOf+newest().Group)

	values.Set("parameter.stage", "test")
	b.submit(form, values)
	rerun := newest()
	require.Equal(t, original, rerun.RerunOf)
	require.Equal(t, parameters, rerun.Parameters)

	refusal := b.submit(form, values).text
	require.Contains(t, refusal, "is already being repeated by run "+rerun.ID)
	require.Contains(t, refusal, `name="again"`)
	require.NotContains(t, refusal, "--again")
	values.Set("again", "yes")
	b.submit(form, values)
	require.NotEqual(t, rerun.ID, newest().ID)

	deploy("prod")
	require.Contains(t, b.open(form).text, `<option value="test" selected>`)
	require.Contains(t, b.submit(form, values).text, `class="problem"`, "the withdrawn value is rejected")
}
