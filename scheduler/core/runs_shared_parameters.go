package core

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// minSharedSize is the size from which runs refer to the parameters that they have in common, in bytes. Copying less is
// cheaper than another record.
const minSharedSize = 512

// sharedParameters is a reference-counted record.SharedParameters, stored as long as runs in the journal refer to it.
type sharedParameters struct {
	rec      *record.SharedParameters
	set      *parameterSet
	runs     int
	sentStep uint64 // last step that added it to Ready.Finished
}

// id returns a hash of the names and values.
func (s *parameterSet) id() string {
	if s.hash == "" {
		h := sha256.New()
		for _, name := range sortedKeys(s.values) {
			_, _ = fmt.Fprintf(h, "%s %d %s", name, len(s.values[name]), s.values[name]) // a hash never fails
		}
		s.hash = hex.EncodeToString(h.Sum(nil)[:16])
	}
	return s.hash
}

// shouldShare reports whether a run would refer to its common parameters.
func (rn *runs) shouldShare(b binding) bool {
	return b.common != nil && b.common.size >= minSharedSize
}

// storedSize returns how many bytes of parameters the record of a run would have.
func (rn *runs) storedSize(b binding) int {
	if rn.shouldShare(b) {
		return sizeOf(b.own)
	}
	return b.size()
}

// setParameters sets the parameters in the record of a run, which this step may modify.
func (rn *runs) setParameters(r *run, b binding) {
	before := r.shared
	if rn.shouldShare(b) {
		r.shared = rn.share(r.job, b.common)
		r.rec.Parameters, r.rec.Shared = b.own, r.shared.rec.Id
	} else {
		r.shared, r.rec.Parameters, r.rec.Shared = nil, b.all(), ""
	}
	rn.unshare(before)
}

// share adds a reference to a job's parameter set, and writes the set on its first use.
func (l *ledger) share(j *job, set *parameterSet) *sharedParameters {
	key := record.ParametersKey(j.rec.Key, set.id())
	s := l.shared[key]
	if s == nil {
		s = l.addShared(&record.SharedParameters{Job: j.rec.Key, Id: set.id(), Values: set.values})
		l.put(key, s.rec)
		l.chargeBytes(set.size)
	}
	s.runs++
	return s
}

func (l *ledger) addShared(rec *record.SharedParameters) *sharedParameters {
	if l.shared == nil {
		l.shared = map[string]*sharedParameters{}
	}
	s := &sharedParameters{rec: rec, set: newParameterSet(rec.Values)}
	s.set.hash, l.shared[record.ParametersKey(rec.Job, rec.Id)] = rec.Id, s
	return s
}

// unshare drops a reference, and deletes the parameters after the last one. s may be nil.
func (l *ledger) unshare(s *sharedParameters) {
	if s == nil {
		return
	}
	s.runs--
	if s.runs == 0 {
		key := record.ParametersKey(s.rec.Job, s.rec.Id)
		delete(l.shared, key)
		l.delete(key)
	}
}

// sendSharedToHistory adds a run's shared parameters to the entry that deletes the run, at most once per step.
func (l *ledger) sendSharedToHistory(rec *record.Run) {
	if s := l.shared[rec.SharedKey()]; s != nil && s.sentStep != l.step {
		s.sentStep, l.ready.Finished = l.step, append(l.ready.Finished, s.rec)
		l.chargeBytes(s.set.size)
	}
}

// linkShared counts the runs that refer to shared parameters, including those in quarantine, and deletes the parameters
// that none refers to.
func (l *loader) linkShared() error {
	c := l.core
	for key, r := range l.runs {
		if r.rec.Shared == "" {
			continue
		}
		r.shared = c.shared[r.rec.SharedKey()]
		if r.shared == nil {
			c.trace.job(r.job, Loading)
			return fmt.Errorf("%s refers to %s, which is missing", key, r.rec.SharedKey())
		}
		r.shared.runs++
	}
	for _, others := range c.quarantined.others {
		for _, w := range others {
			if rec, ok := w.Record.(*record.Run); ok && c.shared[rec.SharedKey()] != nil {
				c.shared[rec.SharedKey()].runs++
			}
		}
	}
	for _, key := range sortedKeys(c.shared) {
		if c.shared[key].runs == 0 {
			delete(c.shared, key)
			c.delete(key)
		}
	}
	return nil
}

// binding returns the parameters of a run.
func (r *run) binding() binding {
	if r.shared == nil {
		return binding{own: r.rec.Parameters}
	}
	return binding{common: r.shared.set, own: r.rec.Parameters}
}

// sharedInput returns how many bytes of shared parameters count as the input of an unfinished run. The first item of
// a task stands for all, and the defaults of a deploy exist anyway.
func (r *run) sharedInput() int {
	if p := r.rec.Parent; r.shared == nil || p == nil || p.Item > 1 ||
		r.rec.Shared == r.class().parameters().defaults.id() {
		return 0
	}
	return r.shared.set.size
}
