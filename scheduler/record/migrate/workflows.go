package migrate

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/flow"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Releases up to 19a368b1 record no outcomes. For the runs that they began, or advanced during an upgrade, the outcomes
// are reconstructed from the runs of the tasks.

// WorkflowRun returns the run of a workflow with the time zone and the outcomes that its release did not record. Those
// need its graph and its child runs, by task name, so Decode cannot add them. If w lacks nothing, it is the result.
func WorkflowRun(g *flow.Graph, w *record.Run, children map[string][]*record.Run) *record.Run {
	w = WithZone(g.Spec, w)
	if w.StartedAt == 0 || w.Progress.GetFinal() {
		return w
	}
	zone, _ := time.LoadLocation(w.Zone) // only the texts of items depend on it
	all := g.Recorded(cmp.Or(zone, time.UTC), w, children)
	if w.Progress != nil && !w.State.Terminal() && !slices.ContainsFunc(all, isBehind) {
		return w
	}
	reconstruct(w, all)
	w = w.Copy()
	w.Progress = &record.Progress{Final: w.State.Terminal()}
	for _, t := range all {
		if t.State != flow.Waiting {
			w.Progress.Tasks = append(w.Progress.Tasks, &record.Outcome{Task: t.Rank,
				State: record.OutcomeState(t.State), Overrun: t.Overrun, Detail: t.Detail})
		}
	}
	return w
}

// WithZone returns the run of a workflow with the time zone of its interval, which earlier releases left to its spec.
func WithZone(spec *api.Spec, w *record.Run) *record.Run {
	if w.Instant == 0 || w.Zone != "" {
		return w
	}
	w = w.Copy()
	w.Zone = time.UTC.String()
	if spec.Schedule != nil {
		w.Zone = cmp.Or(spec.Schedule.Zone, w.Zone)
	}
	return w
}

// isBehind reports whether the recorded outcome of a task is behind the run's other records.
func isBehind(t *flow.Task) bool {
	neverRan := t.State == flow.Waiting || t.State == flow.Skipped || t.State == flow.UpstreamFailed
	missesRuns := neverRan && len(t.Runs) > 0
	missesSuccess := t.IsMarkedOrKept() && t.State != flow.Succeeded
	return missesRuns || missesSuccess
}

// reconstruct sets the outcomes of the tasks of a run that has begun.
func reconstruct(w *record.Run, all []*flow.Task) {
	skips := flow.Skips{}
	upstream := func(n *flow.Node) flow.Decision {
		return flow.Decision{State: all[n.Index].State, Reason: all[n.Index].Detail.Reason}
	}
	for _, t := range all {
		t.Detail = &record.OutcomeDetail{}
		decision := flow.Decide(t.Node, upstream, skips, flow.Views{})
		items, err := t.Sources.Items(t.Task.Each)
		switch {
		case t.IsMarkedOrKept(), t.Settled.GetState().Terminal() && len(t.Runs) == 0:
			t.State = flow.StateOf(t.Settled.State)
		case len(t.Runs) > 0:
			t.Detail.Items, t.Detail.ReadyAt = uint32(max(items.Len(), len(t.Runs))), t.Runs[0].CreatedAt
			t.State = stateOfRuns(w, t)
		case decision.State != flow.Running:
			t.State, t.Detail.Reason = decision.State, decision.Reason
		case w.IsStopping():
			t.State = flow.Waiting
		case err == nil && items.Len() == 0:
			t.State = flow.Succeeded
		case w.State.Terminal(), isOvertaken(t, all):
			t.State = flow.Skipped
		default:
			t.State = flow.Waiting
		}
		flow.Summarize(t.Detail, t.Runs)
		if len(t.Next) > 0 {
			skips.Add(t.Output())
		}
	}
}

// stateOfRuns derives a task's state from its child runs.
func stateOfRuns(w *record.Run, t *flow.Task) flow.State {
	seen := map[flow.State]bool{flow.Failed: t.Settled.GetState().Terminal()}
	incomplete := len(t.Runs) < int(t.Detail.Items) && !seen[flow.Failed]
	for _, r := range t.Runs {
		seen[flow.StateOf(r.State)] = true
	}
	switch {
	case seen[flow.Running], incomplete && !w.State.Terminal():
		return flow.Running
	case seen[flow.Failed]:
		return flow.Failed
	case seen[flow.Cancelled], incomplete:
		return flow.Cancelled
	}
	return flow.Succeeded
}

// isOvertaken reports whether a direct downstream task has started without t.
func isOvertaken(t *flow.Task, all []*flow.Task) bool {
	return slices.ContainsFunc(t.Next, func(n *flow.Node) bool {
		return n.Task.When != api.WhenFailed && len(all[n.Index].Runs) > 0
	})
}

// completeWorkflowRun upgrades an unfinished run, which it may modify.
func (s *snapshot) completeWorkflowRun(r *record.Run, d *deploy) {
	if d.graph == nil {
		d.graph = flow.NewGraph(d.spec)
	}
	children := map[string][]*record.Run{}
	for _, child := range s.children[record.KeyOf(r)] {
		children[child.Parent.Task] = append(children[child.Parent.Task], child)
	}
	resolved := r.Copy()
	if shared := s.parameters[record.ParametersKey(r.Job, r.Shared)]; shared != nil {
		resolved.Parameters = maps.Collect(maps.All(shared.Values))
		maps.Copy(resolved.Parameters, r.Parameters)
	}
	upgraded := WorkflowRun(d.graph, resolved, children)
	isReconstructed := upgraded.Progress != r.Progress
	r.Zone, r.Progress = upgraded.Zone, upgraded.Progress
	if isReconstructed && proto.Size(r) > maxRunBytes {
		for _, o := range r.Progress.Tasks {
			o.Detail = nil
		}
	}
	if r.Stop == flow.StopRestored {
		r.Resolved = d.graph.WithTeardownsOutstanding(r)
	}
	trimReasons(r, d.graph)
}

// The limits of a run's record in version 1. Earlier releases could fill a whole journal entry.
const (
	maxRunBytes    = 478 << 10
	maxReasonBytes = 64 << 10 // of all resolved tasks
	bytesPerTask   = 39       // that a run keeps free for the state of each task, besides its name
)

// trimReasons drops the last reasons of resolved tasks, if they leave a run no space to go on.
func trimReasons(r *record.Run, g *flow.Graph) {
	withoutReasons := proto.Size(r) - proto.Size(r.Progress) + g.NameBytes + len(g.Nodes)*bytesPerTask
	for _, t := range r.Resolved {
		withoutReasons -= len(t.Reason)
	}
	space := min(maxReasonBytes, maxRunBytes-withoutReasons)
	for _, t := range r.Resolved {
		if space -= len(t.Reason); space < 0 {
			t.Reason = ""
		}
	}
}
