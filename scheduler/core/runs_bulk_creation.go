package core

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// A request with many runs is accepted atomically in one step, but stored only as a few record.AcceptedRuns. Creating
// the runs and their tasks costs ten times as much, and is done in the team's backlog turns in later steps.

// maxInlineRuns is the maximum number of runs that a request creates in its own step.
const maxInlineRuns = 500

// Limits of one record.AcceptedRuns, about one turn's work. A single run may exceed the byte limit.
const (
	maxAcceptedRuns  = 60
	maxAcceptedBytes = 128 << 10
)

// acceptedRuns has the runs of a job that are accepted, and not yet created.
type acceptedRuns struct {
	records   []*record.AcceptedRuns // oldest first
	n         int
	byDeploy  map[uint32]int
	byInstant map[int64]*record.Run
}

// countAccepted adds a record to its job's indexes and its team's totals if n is 1, and removes it if n is -1.
func (rn *runs) countAccepted(j *job, rec *record.AcceptedRuns, n int) {
	a := &j.accepted
	if a.byDeploy == nil {
		a.byDeploy, a.byInstant = map[uint32]int{}, map[int64]*record.Run{}
	}
	for _, r := range rec.Runs {
		a.byDeploy[r.Deploy] += n
		if n < 0 {
			delete(a.byInstant, r.Instant)
		} else if r.Instant != 0 {
			a.byInstant[r.Instant] = r
		}
		rn.tenants.forJob(j).bulk += n * bulkOf(storedInput(r))
	}
	rn.tenants.countPending(j, 0, n*len(rec.Runs))
	a.n += n * len(rec.Runs)
	if a.n == 0 {
		*a = acceptedRuns{}
	}
}

// coveringRun returns the ID of the unfinished run whose interval ends at an instant, "" if there is none.
func (j *job) coveringRun(instant int64) string {
	if r := j.runs.byInstant[instant]; r != nil {
		return r.rec.Id
	}
	return j.accepted.byInstant[instant].GetId()
}

// accept creates the runs of a validated request, or defers their creation to later steps. build returns the i-th run,
// with its initial state, deploy and explicit parameters, and its binding including defaults.
func (rn *runs) accept(j *job, count int, staged []uint64, build func(int) (*record.Run, binding), result *Result) {
	inline := count <= maxInlineRuns && len(staged) == 0
	var deferred []*record.Run
	result.Runs = make([]string, count)
	for i := range count {
		rec, values := build(i)
		result.Runs[i] = rec.Id
		if inline {
			rn.newRun(j, rec, values, rec.State, "")
		} else {
			deferred = append(deferred, rec)
		}
	}
	if !inline {
		result.Awaited = rn.storeAccepted(j, deferred, staged)
	}
}

// storeAccepted writes accepted runs, and returns the key of the last record.
func (rn *runs) storeAccepted(j *job, recs []*record.Run, staged []uint64) (key string) {
	for len(recs) > 0 {
		var inputs *record.AcceptedRuns
		if len(staged) > 0 {
			inputs, staged = rn.takeStaged(staged[0]), staged[1:]
		}
		n, bytes := len(inputs.GetRuns()), 0
		if inputs == nil {
			n, bytes = firstChunk(recs)
			staged = nil // later inputs may not begin where a chunk does
		}
		rn.nextID()
		rec := &record.AcceptedRuns{Job: j.rec.Key, Sequence: rn.seq, Runs: recs[:n:n]}
		recs, key = recs[n:], record.AcceptedKey(rec.Job, rec.Sequence)
		if inputs != nil {
			rec.Inputs = inputs.Sequence
			rn.put(key, withInputs(rec, nil))
		} else {
			rn.put(key, rec)
		}
		rn.chargeBytes(bytes)
		rn.charge(2 * n)
		j.accepted.records = append(j.accepted.records, rec)
		rn.countAccepted(j, rec, 1)
	}
	t := rn.tenants.forJob(j)
	if rn.pauseEnd(t.pause) == 0 { // this step has done enough for the team
		t.pause = rn.pauseAfter(t.name, rn.costs.spent)
	}
	rn.tenants.postpone(work{job: j})
	return key
}

// firstChunk returns how many leading runs fit in one record, and the size of their inputs.
func firstChunk(recs []*record.Run) (n, bytes int) {
	for _, r := range recs[:min(len(recs), maxAcceptedRuns)] {
		size := maxEncodedSize(r.Parameters, r.Env, r.Resolved)
		if n > 0 && bytes+size > maxAcceptedBytes {
			break
		}
		n, bytes = n+1, bytes+size
	}
	return n, bytes
}

// createAccepted creates the runs of a job that were accepted up to a sequence number, until the turn is over. It
// reports whether it is done.
func (rn *runs) createAccepted(j *job, through uint64) bool {
	for a := &j.accepted; a.n > 0 && a.records[0].Sequence <= through; {
		rec := a.records[0]
		a.records[0], a.records = nil, a.records[1:]
		rn.countAccepted(j, rec, -1)
		rn.delete(record.AcceptedKey(rec.Job, rec.Sequence))
		if rec.Inputs != 0 {
			rn.delete(record.AcceptedKey(rec.Job, rec.Inputs))
		}
		for _, accepted := range rec.Runs {
			rn.create(j, accepted.Copy())
		}
		rn.touch(j)
		if rn.turnOver() {
			return false
		}
	}
	return true
}

// create creates an accepted run, and applies the cancellations and deploys made since it was accepted.
func (rn *runs) create(j *job, rec *record.Run) {
	values, problems := j.deploy(rec.Deploy).class.bind(&rn.ledger, rec.Parameters)
	state, reason := rec.State, ""
	if len(problems) > 0 { // the leader that accepted it was another version
		state, reason = runFailed, clip(problems[0].Location+" "+problems[0].Message, maxRunReason)
	}
	rn.actor = rec.RequestedBy
	r := rn.newRun(j, rec, values, state, reason)
	rn.actor = ""
	if !state.Terminal() && !rn.applyCancellation(r) {
		rn.moveRun(r)
	}
}

// linkAccepted restores the runs that an earlier leader has accepted.
func (l *loader) linkAccepted() error {
	c := l.core
	slices.SortFunc(l.accepted, func(a, b *record.AcceptedRuns) int { return cmp.Compare(a.Sequence, b.Sequence) })
	for _, rec := range l.accepted {
		if c.quarantined.jobs[rec.Job] != nil {
			continue
		}
		if rec.Staged { // it comes before the runs that refer to it
			c.runs.staged[rec.Sequence] = stagedInput{rec: rec}
			continue
		}
		j := c.jobByKey[rec.Job]
		if j == nil || slices.ContainsFunc(rec.Runs, func(r *record.Run) bool { return j.deploy(r.Deploy) == nil }) {
			return fmt.Errorf("%s belongs to a job or deploy that is missing",
				record.AcceptedKey(rec.Job, rec.Sequence))
		}
		c.trace.job(j, Loading)
		if rec.Inputs != 0 {
			inputs := c.runs.takeStaged(rec.Inputs)
			if len(inputs.GetRuns()) != len(rec.Runs) {
				return fmt.Errorf("%s refers to %s, which is missing", record.AcceptedKey(rec.Job, rec.Sequence),
					record.AcceptedKey(rec.Job, rec.Inputs))
			}
			rec = withInputs(rec, inputs)
		}
		j.accepted.records = append(j.accepted.records, rec)
		c.runs.countAccepted(j, rec, 1)
		c.tenants.postpone(work{job: j})
	}
	c.runs.dropStaged(slices.Sorted(maps.Keys(c.runs.staged)))
	return nil
}
