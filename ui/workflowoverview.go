package ui

import (
	"html/template"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// A job's page lists up to maxGaps gaps and maxDownstream workflows.
const maxGaps, maxDownstream = 10, 100

// workflowOverview holds the workflow sections of a job's page other than the grid.
type workflowOverview struct {
	Graph       template.HTML // of the current definition
	Gaps        []gap         // the newest
	OlderGaps   int
	Upstream    []api.Job
	Unavailable int // upstream jobs that are gone, or hidden from the visitor
	Downstream  api.Page[api.Job]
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
	downstream, err := v.Jobs(v.ctx(), client.JobFilter{Kind: api.KindWorkflow, After: j.Job, Limit: maxDownstream})
	if err != nil {
		return o, err
	}
	o.Downstream = *downstream
	if j.Kind != api.KindWorkflow {
		return o, nil
	}
	o.Graph, o.Upstream = definitionGraph(j.Spec), upstreamJobs(v, j.Spec)
	o.Unavailable = len(j.Spec.After) - len(o.Upstream)
	gaps, err := v.Gaps(v.ctx(), j.Job)
	if err != nil {
		return o, err
	}
	o.OlderGaps = max(0, len(gaps.Items)-maxGaps)
	for _, g := range gaps.Items[o.OlderGaps:] {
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
		team, stage, name := api.JobKey(a.Job).Split() // validated by the deploy
		// A list omits a hidden job, whereas reading it would be audited as a denied request.
		if page, err := v.Jobs(v.ctx(), client.JobFilter{Team: team, Stage: stage, Name: name}); err == nil {
			jobs = append(jobs, page.Items...)
		}
	}
	return jobs
}
