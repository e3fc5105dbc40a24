package ui

import (
	"html/template"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// maxGaps is how many gaps the page of a workflow lists.
const maxGaps = 10

// workflowOverview holds the workflow sections of a job's page other than the grid.
type workflowOverview struct {
	Graph       template.HTML // of the current definition
	Gaps        []gap         // the newest
	OlderGaps   int
	Upstream    []api.Job
	Unavailable int // upstream jobs that are gone, or hidden from the visitor
	Downstream  list[api.Job]

	allGaps []api.Gap
}

// gap is an api.Gap with the path of the backfill form that fills it.
type gap struct {
	api.Gap
	FillPath string
}

func loadWorkflowOverview(v *visit, j *api.Job) (o workflowOverview, err error) {
	if j.Kind == api.KindService {
		return o, nil
	}
	downstream := v.jobReader(client.JobFilter{Kind: api.KindWorkflow, After: j.Job})
	o.Downstream, err = readPage(v, "downstream", rowsPerPage, downstream)
	if err != nil {
		return o, err
	}
	if j.Kind != api.KindWorkflow {
		return o, nil
	}
	o.Graph, o.Upstream = definitionGraph(j.Spec), upstreamJobs(v, j.Spec)
	o.Unavailable = len(j.Spec.After) - len(o.Upstream)
	gaps, err := readAll(func(string, int) (*api.Page[api.Gap], error) { return v.Gaps(v.ctx(), j.Job) })
	if err != nil {
		return o, err
	}
	o.allGaps = gaps
	o.OlderGaps = max(0, len(gaps)-maxGaps)
	for _, g := range gaps[o.OlderGaps:] {
		zone := g.Location()
		query := url.Values{
			"start": {g.Start.In(zone).Format(time.RFC3339)}, "end": {g.End.In(zone).Format(time.RFC3339)},
		}
		o.Gaps = append(o.Gaps, gap{g, pathOf("ui/jobs", j.Job, "do/backfill") + "?" + query.Encode()})
	}
	return o, nil
}

// upstreamJobs returns the jobs that a workflow waits for, as far as the visitor may see them.
func upstreamJobs(v *visit, workflow *api.Spec) (jobs []api.Job) {
	for _, a := range workflow.After {
		if j, ok := v.listedJob(a.Job, false); ok {
			jobs = append(jobs, j)
		}
	}
	return jobs
}
