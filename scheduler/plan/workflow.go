package plan

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// tasksNamed is how many tasks a warning names.
const tasksNamed = 5

// workflow finds what a workflow lacks, and plans the jobs of its tasks.
func (p *planning) workflow() {
	if p.Action == api.PlanNone {
		return
	}
	if missing := Missing(p.state, p.sent, p.beside); len(missing) > 0 && p.Blocked == "" {
		p.Blocked = missing[0]
		for _, more := range missing[1:] {
			p.warning("%s", more)
		}
	}
	p.Fit = api.PlanFit{Fits: true, Summary: "each of its tasks has room now"}
	var warnings []string
	tasks := map[string][]string{} // by warning: tasks are mostly alike
	for _, name := range p.sent.TaskNames() {
		part := p.sent.Part(name)
		if part == nil {
			continue
		}
		of := Of(p.state, p.observed, part, nil)
		for _, warning := range of.Warnings {
			if tasks[warning] = append(tasks[warning], name); len(tasks[warning]) == 1 {
				warnings = append(warnings, warning)
			}
		}
		if p.Fit.Fits && of.Fit.Summary != "" && !of.Fit.Fits {
			p.Fit = of.Fit
			p.Fit.Summary = fmt.Sprintf("%s: %s", name, of.Fit.Summary)
		}
	}
	for _, warning := range warnings {
		names := tasks[warning]
		if more := len(names) - tasksNamed; more > 0 {
			names = append(names[:tasksNamed], fmt.Sprintf("and %d more", more))
		}
		p.warning("%s: %s", strings.Join(names, ", "), warning)
	}
	if p.paused() {
		p.warning("the job is paused: nothing starts until it is resumed")
	}
}

// Missing returns what a workflow needs and does not have once the jobs in beside are deployed.
func Missing(s State, workflow *api.Spec, beside map[string]*api.Spec) (all []string) {
	pools := map[string]bool{}
	s.Pools(func(r *record.Pool) bool { pools[r.Name] = true; return true })
	p := &planning{state: s}
	spec := func(job string) *api.Spec {
		if next := beside[job]; next != nil {
			return next
		}
		return p.current(job)
	}
	for _, m := range flow.Missing(workflow, spec, func(name string) bool { return pools[name] }) {
		all = append(all, m.Location+": "+m.Message)
	}
	return all
}

// current returns the spec that a job has now, nil if there is none.
func (p *planning) current(key string) *api.Spec {
	j := p.state.Job(key)
	if j == nil || j.Removing {
		return nil
	}
	return p.specOf(&record.Task{Job: key, Deploy: j.Deploy})
}

// breaks warns of workflows that would no longer run.
func (p *planning) breaks() {
	if p.Action == api.PlanNone || p.Action == api.PlanCreate {
		return
	}
	named := []byte(`"` + p.Job + `"`)
	p.state.Jobs("", func(j *record.Job) bool {
		if d := p.state.Deploy(j.Key, j.Deploy); j.Key == p.Job || d == nil || !bytes.Contains(d.Spec, named) {
			return true // most jobs: parsing all specs takes long
		}
		if other := p.current(j.Key); other != nil && other.Kind == api.KindWorkflow {
			p.Warnings = append(p.Warnings, flow.Breaks(other, p.Job, p.sent)...)
		}
		return true
	})
}
