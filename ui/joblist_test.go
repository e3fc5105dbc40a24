package ui_test

import (
	"fmt"
	"html"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

func TestJobList_SortsAllJobsByAHeading(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 1)
	for i := range 102 {
		spec := &api.Spec{Job: fmt.Sprintf("ci/devel/j%03d", i), Kind: api.KindBatch, Command: "true",
			Resources: api.Resources{CPUs: 1, Memory: 64 * api.MiB}}
		_, err := c.StartDeploy(t.Context(), &api.DeployRequest{Spec: spec}, client.WriteOptions{})
		require.NoError(t, err)
	}
	b := s.browse()
	get := func(path string) string { return b.read(b.Get(host + path)).text }
	click := func(page, label string) string {
		link := regexp.MustCompile(`href="([^"]*)">` + label + `</a>`).FindStringSubmatch(page)
		require.NotNil(t, link, label)
		return get(html.UnescapeString(link[1]))
	}
	jobs := func(page string) (names []string) {
		for _, row := range regexp.MustCompile(`name="job" value="([^"]*)"`).FindAllStringSubmatch(page, -1) {
			names = append(names, row[1])
		}
		return names
	}
	require.NotContains(t, jobs(get("/ui/jobs")), pendingJob, "by name, it is on the second page")
	require.Equal(t, pendingJob, jobs(click(get("/ui/jobs"), "Health"))[0])

	reversed := click(get("/ui/jobs?team=ci"), "Job")
	require.Contains(t, reversed, `aria-sort="descending"`)
	require.Equal(t, "ci/devel/j101", jobs(reversed)[0])
	second := click(reversed, "Next page")
	require.Equal(t, []string{"ci/devel/j001", "ci/devel/j000"}, jobs(second))
	require.Equal(t, "ci/devel/j000", jobs(click(second, "Job"))[0], "another order begins on its first page")
}

func TestNow_FiltersPendingTasksAndDeploysByTeam(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 1)
	spec := &api.Spec{Job: "ci/devel/test", Kind: api.KindBatch, Command: "true",
		Resources: api.Resources{CPUs: 1, Memory: 64 * api.MiB}}
	_, err := c.StartDeploy(t.Context(), &api.DeployRequest{Spec: spec}, client.WriteOptions{})
	require.NoError(t, err)
	b := s.browse()
	require.Contains(t, b.read(b.Get(host+"/ui?team=web")).text, pendingJob)
	other := b.read(b.Get(host + "/ui?team=ci")).text
	require.Contains(t, other, "All is well")
	require.NotContains(t, other, pendingJob)
}

func TestJobList_ForgivesItsFilters(t *testing.T) {
	t.Parallel()
	s, c := newSiteWithPendingJob(t, 1)
	_, err := c.PutJob(t.Context(), batchSpec(pendingJob+"-report"), client.PutOptions{})
	require.NoError(t, err)
	b := s.browse()
	for query, want := range map[string]int{
		"name=SHOP+": 2, "name=devel/sh": 2, "name=web/devel/shop": 1, "name=*report": 1, "team=Web+": 2, "name=web": 0,
	} {
		require.Len(t, b.collect(b.open("/ui/jobs?"+query), `name="job"`), want, query)
	}
	for name, want := range map[string]int{" SHOP": 1, "sho": 0, "sho*": 2, pendingJob: 1} {
		jobs, err := c.Jobs(t.Context(), client.JobFilter{Name: name})
		require.NoError(t, err)
		require.Len(t, jobs.Items, want, "a script must not get more jobs than it has named: %q", name)
	}
}
