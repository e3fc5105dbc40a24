package core

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A request may start runs with megabytes of input, which would delay other teams' writes. So the caller of core sends
// the input ahead in chunks, and the request itself writes only references to them.

// maxUnstaged is how many bytes of input a request writes in one step.
const maxUnstaged = 512 << 10

// stagedTTL is the minimum time that staged inputs wait for their request, in ms. The request may be lost while the
// journal is unavailable.
const stagedTTL = 60_000

// stagedInput is a record with inputs whose request has not come yet.
type stagedInput struct {
	rec *record.AcceptedRuns
	at  int64 // Unix ms
}

// StageInputs writes the input of some runs ahead of their StartRuns, which must follow. It has no visible effect.
type StageInputs struct {
	Job    string
	chunks [][]*record.Run
}

func (StageInputs) cost() int                       { return unknownCost }
func (op StageInputs) subject(rq *requests) subject { return rq.jobSubject(op.Job) }

func (op StageInputs) apply(rq *requests) (Result, *Error) {
	return rq.withJob(op.Job, nil, func(*job) (Result, *Error) { return rq.runs.stage(op), nil })
}

// Stages returns the operations to send before this one, in order, and nil if it needs none. Append the Staged of their
// results to its own, up to the first that fails.
func (op StartRuns) Stages() (stages []StageInputs) {
	total := 0
	for i := range op.Runs {
		n := &op.Runs[i]
		size := maxEncodedSize(n.Parameters, n.Env, n.Settled)
		if total += size; size > maxRunBody || total > 2*MaxRequestInput {
			return nil // it will be rejected
		}
	}
	if total <= maxUnstaged || op.Plan {
		return nil
	}
	inputs := make([]*record.Run, len(op.Runs))
	for i, n := range op.Runs {
		inputs[i] = &record.Run{Parameters: n.Parameters, Env: n.Env, Resolved: n.Settled}
	}
	for space := 0; len(inputs) > 0; {
		n, bytes := firstChunk(inputs)
		if bytes > space || stages == nil {
			stages, space = append(stages, StageInputs{Job: op.Job}), maxUnstaged
		}
		last := &stages[len(stages)-1]
		last.chunks, inputs, space = append(last.chunks, inputs[:n:n]), inputs[n:], space-bytes
	}
	return stages
}

// stage writes inputs ahead of their runs.
func (rn *runs) stage(op StageInputs) (result Result) {
	for _, sequence := range slices.Sorted(maps.Keys(rn.staged)) {
		if rn.now-rn.staged[sequence].at > stagedTTL {
			rn.dropStaged([]uint64{sequence})
		}
	}
	for _, chunk := range op.chunks {
		rn.nextID()
		rec := &record.AcceptedRuns{Job: op.Job, Sequence: rn.seq, Runs: chunk, Staged: true}
		rn.staged[rec.Sequence], result.Staged = stagedInput{rec, rn.now}, append(result.Staged, rec.Sequence)
		rn.put(record.AcceptedKey(rec.Job, rec.Sequence), rec)
	}
	return result
}

// takeStaged returns staged inputs, and nil if there are none with that sequence number: loading a core drops them.
func (rn *runs) takeStaged(sequence uint64) *record.AcceptedRuns {
	rec := rn.staged[sequence].rec
	delete(rn.staged, sequence)
	return rec
}

// dropStaged deletes the given staged inputs, unless accepted runs have claimed them.
func (rn *runs) dropStaged(sequences []uint64) {
	for _, sequence := range sequences {
		if rec := rn.takeStaged(sequence); rec != nil {
			rn.delete(record.AcceptedKey(rec.Job, rec.Sequence))
		}
	}
}

// withInputs returns a copy of rec whose runs have the inputs of the runs in inputs, or no inputs if that is nil.
func withInputs(rec, inputs *record.AcceptedRuns) *record.AcceptedRuns {
	c := &record.AcceptedRuns{Job: rec.Job, Sequence: rec.Sequence, Inputs: rec.Inputs}
	for i, r := range rec.Runs {
		var from *record.Run
		if inputs != nil {
			from = inputs.Runs[i]
		}
		r = r.Copy()
		r.Parameters, r.Env, r.Resolved = from.GetParameters(), from.GetEnv(), from.GetResolved()
		c.Runs = append(c.Runs, r)
	}
	return c
}
