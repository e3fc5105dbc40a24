package sim

import (
	"encoding/json"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// These mutants are for simulations with workflows. Most of them lose something when a leader loads its state.
const (
	MutantForgetChildRuns   Mutant = "tasks of unfinished workflows are forgotten"
	MutantForgetNeeds       Mutant = "tasks do not need others any more"
	MutantForgetAfter       Mutant = "workflows do not wait for other jobs any more"
	MutantForgetLimits      Mutant = "limits of tasks are forgotten"
	MutantForgetPools       Mutant = "pools are forgotten"
	MutantForgetMaxParallel Mutant = "the limit of a backfill is forgotten"
	MutantForgetMarks       Mutant = "marked tasks are forgotten"
	MutantWrongOutcomes     Mutant = "running tasks are taken for succeeded"
	MutantNewDefinition     Mutant = "an unfinished run gets the newest definition"
	MutantNoReason          Mutant = "a workflow's run ends without a reason"
)

// mutateWorkflowRecord returns the record that a new leader loads instead of m, or nil to omit it.
func (b *mutantState) mutateWorkflowRecord(s *schedulerProcess, m core.Record) core.Record {
	switch m := m.(type) {
	case *record.Pool:
		if s.w.opts.Mutant == MutantForgetPools {
			return nil
		}
	case *record.Task:
		if r, _ := s.w.journal.decoded[record.RunKey(m.Job,
			m.Run)].(*record.Run); s.w.opts.Mutant == MutantForgetChildRuns && r.GetParent() != nil &&
			r.State.Terminal() {
			return nil
		}
	case *record.Deploy:
		m.Spec = s.w.opts.Mutant.stripSpec(m.Spec)
	case *record.Run:
		switch s.w.opts.Mutant {
		case MutantForgetChildRuns:
			m.Progress = nil
			if m.Parent != nil && m.State.Terminal() {
				return nil
			}
		case MutantForgetMaxParallel:
			m.MaxParallel = min(100*m.MaxParallel, 100)
		case MutantForgetMarks:
			m.Resolved, m.Progress = nil, nil
		case MutantWrongOutcomes:
			for _, o := range m.Progress.GetTasks() {
				if o.State == record.OutcomeState_OUTCOME_STATE_RUNNING {
					o.State = record.OutcomeState_OUTCOME_STATE_SUCCEEDED
				}
			}
		case MutantNewDefinition:
			if isWorkflow(m.Job) && m.State == runActive {
				m.Deploy = s.w.journal.job(m.Job).Deploy
			}
		}
	}
	return m
}

// stripSpec removes the field that the mutant forgets from a spec.
func (m Mutant) stripSpec(spec []byte) []byte {
	field := map[Mutant]string{MutantForgetNeeds: "needs", MutantForgetLimits: "limit", MutantForgetAfter: "after",
		MutantForgetApart: "apart", MutantForgetConstraints: "constraints"}[m]
	if field == "" {
		return spec
	}
	var all map[string]any
	if err := json.Unmarshal(spec, &all); err != nil {
		panic(err)
	}
	delete(all, field)
	if tasks, ok := all["tasks"].(map[string]any); ok {
		for _, t := range tasks {
			delete(t.(map[string]any), field)
		}
	}
	stripped, err := json.Marshal(all)
	if err != nil {
		panic(err)
	}
	return stripped
}

// clearReasons removes the reasons of workflows' runs.
func (b *mutantState) clearReasons(r *core.Ready) {
	for i, wr := range r.Writes {
		if run, ok := wr.Record.(*record.Run); ok && isWorkflow(run.Job) && run.State.Terminal() {
			run = run.Copy()
			run.Reason = ""
			r.Writes[i].Record = run
		}
	}
}
