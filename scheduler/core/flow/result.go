package flow

import "github.com/perigee-sched/perigee/scheduler/record"

// Result is how a workflow run ends, or would end so far.
type Result string

// The results of a run, as handlers and teardowns are told them.
const (
	RunSucceeded Result = "succeeded"
	RunFailed    Result = "failed"
	RunCancelled Result = "cancelled"
	RunTimedOut  Result = "timed_out"
)

// Tally says which states occur among the tasks of a run.
type Tally struct {
	Failed, Cancelled, UpstreamFailed, Overran bool
	OverranEarlier                             bool // in the run that a rerun of only teardowns continues
}

// Add counts a task.
func (t *Tally) Add(state State, overran bool) {
	t.Failed = t.Failed || state == Failed
	t.Cancelled = t.Cancelled || state == Cancelled
	t.UpstreamFailed = t.UpstreamFailed || state == UpstreamFailed
	t.Overran = t.Overran || overran
}

// SoFar returns the result of an active run, for its handlers and teardowns.
func (t *Tally) SoFar(w *record.Run) Result {
	switch {
	case t.Overran, t.OverranEarlier:
		return RunTimedOut
	case w.IsStopping() && t.Cancelled, t.staysCancelled(w):
		return RunCancelled
	}
	return t.byStates()
}

// staysCancelled reports whether a run only retries the teardowns of a cancelled one.
func (t *Tally) staysCancelled(w *record.Run) bool {
	return w.TeardownsOnly && t.Cancelled && !t.Failed
}

func (t *Tally) byStates() Result {
	if t.Failed || t.Cancelled || t.UpstreamFailed {
		return RunFailed
	}
	return RunSucceeded
}

// Result returns the result of a run whose tasks have all ended.
func (g *Graph) Result(w *record.Run, t *Tally) Result {
	hasStoppedTask := w.IsStopping() && t.Cancelled
	isDismissed := IsRequested(w.Stop) && len(g.Teardowns) == 0
	isCancelled := hasStoppedTask || isDismissed
	switch {
	case t.Overran, isCancelled && w.TimedOut:
		return RunTimedOut
	case w.Stop == StopReplaced && t.Failed, w.Stop == StopRestored && t.Cancelled: // nobody has dismissed the run
		return RunFailed
	case isCancelled, t.staysCancelled(w):
		return RunCancelled
	}
	return t.byStates()
}
