package core

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// linkWorkflows restores the progress of unfinished workflow runs.
func (l *loader) linkWorkflows() {
	for _, c := range l.coverages {
		if j := l.core.jobByKey[c.Job]; j != nil {
			j.coverage = c
		}
	}
	for _, j := range l.core.jobByKey {
		j.workflow = l.core.jobByKey[j.rec.Workflow]
		for _, d := range j.deploys {
			l.core.dependents.add(j, d)
		}
	}
	children := map[string][]*run{} // by the key of the workflow's run
	for _, r := range l.runs {
		if !r.rec.State.Terminal() {
			l.core.tenants.addRun(r, workflowOf(l.core.jobByKey, r))
		}
		if p := r.rec.Parent; p != nil {
			key := record.RunKey(p.Job, p.Run)
			children[key] = append(children[key], r)
		}
	}
	for key, w := range l.runs {
		if w.rec.State != runActive || w.job.kind() != api.KindWorkflow {
			continue
		}
		l.core.trace.job(w.job, Loading)
		w.workflow = newWorkflowRun(&l.core.ledger, w)
		l.core.tenants.countWorkflow(w, 1)
		w.workflow.restore(&l.core.ledger, w, children[key])
	}
}

// restore continues from the outcomes that an earlier leader has recorded, and the runs that it has started.
func (f *workflowRun) restore(l *ledger, w *run, children []*run) {
	slices.SortFunc(children, func(a, b *run) int { return cmp.Compare(a.rec.Parent.Item, b.rec.Parent.Item) })
	runs, records := map[string][]*run{}, map[string][]*record.Run{}
	for _, r := range children {
		task := r.rec.Parent.Task
		r.parent, runs[task], records[task] = w, append(runs[task], r), append(records[task], r.rec)
	}
	recorded := map[uint32]*record.Outcome{}
	for _, o := range w.rec.Progress.GetTasks() {
		recorded[o.Task] = o
	}
	resolved := w.rec.Copy()
	resolved.Parameters = f.sources.Parameters
	for _, t := range f.graph.Progress(w.location(), resolved, records) {
		if t.State == flow.Waiting {
			continue
		}
		s := f.task(t.Node)
		s.state, s.readyAt, s.outcome = t.State, t.Detail.ReadyAt, recorded[t.Rank]
		if len(t.Runs) > 0 || t.State == flow.Running || t.State == flow.Succeeded && !s.isMarkedOrKept() {
			f.adopt(l, s, runs[t.Name])
		} else if t.State == flow.Skipped || t.State == flow.UpstreamFailed {
			s.reason = t.Detail.Reason
		}
		s.overrun = t.Overrun
		if s.overrun == flow.StoppedAsLate {
			s.stop(f.timeoutReason())
		}
	}
}

// adopt restores a task's items, and attaches the child runs that an earlier leader started for them.
func (f *workflowRun) adopt(l *ledger, s *workflowTask, runs []*run) {
	items, _ := f.sources.For(s.node).Items(s.spec.Each) // they were known when the task began
	f.expand(l, s, items)
	for _, r := range runs {
		s.seek(max(int(r.rec.Parent.Item), 1))
		if r.rec.State.Terminal() {
			s.recordChild(l, r)
		} else {
			s.active++
		}
	}
	s.runs = runs
	switch {
	case s.state == flow.Succeeded:
		f.skips.Add(s.output)
	case s.reason != "": // its remaining items could not be started
		s.started = s.items.Len()
	}
}

// DescribeWorkflows describes the progress of all unfinished workflow runs, and the usage of pools. The next leader
// derives the same state from the journal.
func (c *Core) DescribeWorkflows() map[string]string {
	all := map[string]string{}
	for _, j := range c.jobByKey {
		for w := j.runs.first; w != nil; w = w.next {
			if w.workflow == nil {
				continue
			}
			var b strings.Builder
			for i, n := range w.workflow.graph.Nodes {
				s := cmp.Or(w.workflow.tasks[i], &workflowTask{name: n.Name, state: w.workflow.state(n)})
				if s.state.Ended() {
					fmt.Fprintf(&b, "%s is %s, %d runs are active\n", s.name, s.state, s.active)
				} else {
					fmt.Fprintf(&b, "%s has started %d runs, %d are active\n", s.name, len(s.runs), s.active)
				}
			}
			all["run "+w.rec.Id+" of "+j.rec.Key] = b.String()
		}
	}
	for name, p := range c.pools.byName {
		if p.used > 0 {
			all["pool "+name] = fmt.Sprintf("%d slots are in use", p.used)
		}
	}
	return all
}
