package ui

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/match"
	"github.com/perigee-sched/perigee/ui/timeline"
)

// maxRows is the maximum number of tasks that the page of a run lists.
const maxRows = 200

// workflowRunPage shows a run of a workflow.
type workflowRunPage struct {
	*api.WorkflowRun
	Path, JobPath string
	spec          *api.Spec // with which the run began; empty if it is no longer kept
	Time          *timeline.Timeline
	Rows          []*timeline.Row // tasks that match the filters
	More          int             // number of matching tasks that are omitted
	Name, Only    string          // filters: a part of the task's name, and its state
	Failures      []failure       // the first few
	Failed        int             // how many tasks have failed
	Upstream      []api.Job       // set if the run had to wait
	Paused        bool            // the workflow is paused, so no further tasks start
}

// Template implements templateChooser.
func (p *workflowRunPage) Template() string { return "workflowrun" }

// failure is a task that has failed.
type failure struct {
	*api.TaskProgress
	Problem problem
	Line    string // last line of its output, unless the cause includes it
}

// failureProblem returns why a task of a workflow has failed. last is its last attempt, or nil.
func failureProblem(t *api.TaskProgress, last *api.Task) problem {
	p := problem{Diagnosis: api.Diagnosis{Cause: t.Reason}, Messages: []string{t.Reason}}
	hasSeveralCauses := t.Items != nil && t.Items.Failed > 1
	if last != nil && last.Diagnosis.Cause != "" && !hasSeveralCauses {
		p.Cause, p.NextStep = last.Diagnosis.Cause, last.Diagnosis.NextStep
	}
	return p
}

// lastAttempt returns the last task of a run, or nil if that is not known.
func (v *visit) lastAttempt(job, run string) *api.Task {
	r := v.findRun(job, run)
	if r == nil || r.Task == "" {
		return nil
	}
	t, err := v.taskOrPast(r.Task)
	if err != nil {
		return nil
	}
	return t
}

// maxFailures is how many failed tasks the page explains. It reads the end of their logs.
const maxFailures = 3

// loadWorkflowRun returns the page of a workflow's run, nil if the run is not one of a workflow, or its tasks are no
// longer known.
func (v *visit) loadWorkflowRun(r *api.Run) *workflowRunPage {
	if r.Task != "" { // runs of workflows have no task in Mesos
		return nil
	}
	w, err := v.WorkflowRun(v.ctx(), v.job(), r.ID)
	if err != nil || len(w.Tasks) == 0 {
		return nil
	}
	spec := &api.Spec{}
	if d, err := v.Deploy(v.ctx(), v.job(), r.Deploy); err == nil && d.Spec != nil { // else it is no longer kept
		spec = d.Spec
	}
	return &workflowRunPage{WorkflowRun: w, Path: pathOf("ui/jobs", v.job(), "runs", r.ID),
		JobPath: pathOf("ui/jobs", v.job()),
		Time:    timeline.New(w, v.ui.Now()), spec: spec}
}

// loadRunDetails applies the filters in the query, and loads the run's failures, upstream jobs and pause state.
func (v *visit) loadRunDetails(p *workflowRunPage) {
	p.Name, p.Only = v.query("name"), v.query("state")
	p.applyFilters()
	p.Failures, p.Failed = v.loadFailures(p.Tasks)
	if p.Waited() != "" {
		p.Upstream = upstreamJobs(v, p.spec)
	}
	if p.EndedAt == nil {
		j, err := v.Job(v.ctx(), p.Job)
		p.Paused = err == nil && j.Paused
	}
}

// applyFilters applies the filters.
func (p *workflowRunPage) applyFilters() {
	for _, r := range p.Time.Rows {
		if (p.Only == "" || p.Only == r.State) && match.Text(p.Name, r.Name) {
			p.Rows = append(p.Rows, r)
		}
	}
	p.More = max(0, len(p.Rows)-maxRows)
	if p.More > 0 {
		p.Rows = mostUrgent(p.Rows, maxRows, func(r *timeline.Row) int {
			if r.Critical {
				return 0
			}
			return urgency(r.State)
		})
	}
}

// States returns the states that the list can be filtered by.
func (p *workflowRunPage) States() []string { return taskStates }

// Waited returns how long the run waited before it began, or "" for less than a second.
func (p *workflowRunPage) Waited() string {
	began := p.Time.To
	if p.StartedAt != nil {
		began = *p.StartedAt
	}
	if waited := began.Sub(p.CreatedAt); waited >= time.Second {
		return formatDuration(waited)
	}
	return ""
}

// Why returns the reason for the run's state, or "" if it repeats that of a listed failure.
func (p *workflowRunPage) Why() string {
	if slices.ContainsFunc(p.Failures, func(f failure) bool {
		return f.Reason != "" && strings.Contains(p.Reason, f.Reason)
	}) {
		return ""
	}
	return p.Reason
}

// Done returns how many tasks have ended.
func (p *workflowRunPage) Done() (n int) {
	for _, t := range p.Tasks {
		if hasEnded(t.State) {
			n++
		}
	}
	return n
}

func hasEnded(state string) bool { return state != "waiting" && state != "running" }

// loadFailures returns the first tasks that failed, and how many there are.
func (v *visit) loadFailures(tasks []api.TaskProgress) (all []failure, total int) {
	for i := range tasks {
		if tasks[i].State == "failed" {
			all = append(all, failure{TaskProgress: &tasks[i]})
		}
	}
	slices.SortStableFunc(all, func(a, b failure) int {
		if a.EndedAt == nil || b.EndedAt == nil {
			return 0
		}
		return a.EndedAt.Compare(*b.EndedAt)
	})
	total = len(all)
	all = all[:min(total, maxFailures)]
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { v.explainFailure(&all[i]) })
	}
	wg.Wait()
	return all, total
}

func (v *visit) explainFailure(f *failure) {
	last := v.lastAttempt(f.Job, f.Run)
	f.Problem = failureProblem(f.TaskProgress, last)
	if last == nil {
		return
	}
	// The executor appends the last line of stderr, but some tasks write only to stdout.
	output, _ := v.lastLines(last.ID)
	if line := lastLine(output); !strings.Contains(f.Problem.Cause, strings.TrimSpace(line)) {
		f.Line = line
	}
}

// lastLine returns the last line of stderr, or else of stdout.
func lastLine(all []streamTail) string {
	for _, o := range slices.Backward(all) {
		for _, line := range slices.Backward(o.Lines) {
			if strings.TrimSpace(line) != "" {
				return line
			}
		}
	}
	return ""
}

// findRun returns a run from the live state or from history, nil if neither has it.
func (v *visit) findRun(job, id string) *api.Run {
	if id == "" {
		return nil
	}
	r, err := v.Run(v.ctx(), job, id)
	if err != nil {
		r, err = v.PastRun(v.ctx(), job, id)
	}
	if err != nil {
		return nil
	}
	return r
}

// MayRunAll reports whether the run can be repeated from its first tasks.
func (p *workflowRunPage) MayRunAll() bool {
	return slices.ContainsFunc(p.Tasks, func(t api.TaskProgress) bool {
		isFirst := len(t.Needs) == 0 && len(t.Undoes) == 0
		return isFirst && t.Actions.Has("rerun")
	})
}
