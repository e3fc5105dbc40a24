package ui

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

// The pages of workflows: workflowgrid.go shows their latest runs, and workflowrun.go a single run, with its graph
// (workflowgraph.go) and timeline (workflowtime.go). The actions are in workflowactions.go and backfill.go.

const workflowTaskRoute = runRoute + "/tasks/{task}"

// itemsPerPage is how many items of a mapped task a page lists.
const itemsPerPage = 50

// workflowTaskPage shows a task of a workflow in one of its runs.
type workflowTaskPage struct {
	*api.TaskProgress
	Flow     *workflowRunPage
	Spans    []phaseSpan            // its phases in the run
	Upstream []api.TaskProgress     // its direct upstream tasks
	ItemList list[api.ItemProgress] // empty unless it is mapped
	Output   []streamTail
	Problem  *problem // nil unless it has failed
	*causes
}

// phaseSpan is a phase of a task in words.
type phaseSpan struct{ What, Took string }

func (s *Server) addWorkflowPages() {
	s.addPage(workflowTaskRoute, "workflowtask", func(v *visit) (string, any, error) {
		r, err := v.runOrPast(v.job(), v.arg("run"))
		if err != nil {
			return "", nil, err
		}
		p, err := v.loadWorkflowTask(r)
		return v.arg("task"), p, err
	})
}

func (v *visit) loadWorkflowTask(r *api.Run) (*workflowTaskPage, error) {
	runView, name := v.loadWorkflowRun(r), v.arg("task")
	i := -1
	if runView != nil {
		i = slices.IndexFunc(runView.Tasks, func(t api.TaskProgress) bool { return t.Name == name })
	}
	if i < 0 {
		return nil, &api.Problem{
			Status: http.StatusNotFound, Title: "Not found", Detail: "The run " + r.ID + " has no task " + name + ".",
		}
	}
	t := &runView.Tasks[i]
	p := &workflowTaskPage{TaskProgress: t, Flow: runView, causes: &causes{}}
	if t.State == "failed" && t.Reason != "" {
		p.Problem = new(failureProblem(t, v.lastAttempt(t.Job, t.Run)))
		p.add(t.Reason)
	}
	if len(runView.Time.Rows) > 0 { // the run has started
		for _, s := range runView.Time.Rows[i].Spans {
			p.Spans = append(p.Spans, phaseSpan{
				strings.TrimSuffix(sentence(runView.phaseLabel(name, s.Phase)), "."), formatDuration(s.Took()),
			})
		}
	}
	for _, other := range runView.Tasks {
		if slices.Contains(t.Needs, other.Name) {
			p.Upstream = append(p.Upstream, other)
		}
	}
	if def := runView.spec.Tasks[name]; t.Items != nil || def != nil && def.Each != nil {
		var err error
		p.ItemList, err = readPage(v, "cursor", itemsPerPage,
			func(cursor string, limit int) (*api.Page[api.ItemProgress], error) {
				filter := client.ItemFilter{Cursor: cursor, Limit: limit}
				return v.TaskItems(v.ctx(), runView.Job, cmp.Or(t.Earlier, runView.ID), name, filter)
			})
		if err != nil {
			p.ItemList.Missing = []string{sentence(problemText(err))}
		}
		return p, nil // each item has its own output
	}
	if run := v.findRun(t.Job, t.Run); run != nil && run.Task != "" {
		p.Output, _ = v.lastLines(run.Task)
	}
	return p, nil
}

// runOrPast returns a run from the live state, or else from history.
func (v *visit) runOrPast(job, id string) (*api.Run, error) {
	r, err := v.Run(v.ctx(), job, id)
	if isNotFound(err) {
		return v.PastRun(v.ctx(), job, id)
	}
	return r, err
}

// TaskOf returns the name of the workflow task that a task job belongs to.
func (j *jobPage) TaskOf() string { return strings.TrimPrefix(j.Job.Job, api.PartKey(j.Workflow, "")) }

// watchedJobs returns the jobs whose changes affect the pages of a job: the job itself and, for a workflow, the jobs
// that its tasks run.
func (v *visit) watchedJobs(job string) map[string]bool {
	all := map[string]bool{job: true}
	if job == "" {
		return all
	}
	if j, err := v.Job(v.ctx(), job); err == nil && j.Spec != nil { // otherwise the page shows the error
		for task := range j.Spec.Tasks {
			all[j.Spec.JobOf(task)] = true
		}
	}
	return all
}

// hideTaskJobs returns a filter that omits the task jobs of workflows, unless the visitor searches for one by name.
func hideTaskJobs(f client.JobFilter) client.JobFilter {
	if !strings.Contains(f.Name, "--") {
		f.Workflow = cmp.Or(f.Workflow, "none")
	}
	return f
}
