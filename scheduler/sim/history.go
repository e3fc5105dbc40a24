package sim

import (
	"fmt"
	"math/rand/v2"
	"sort"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// histories simulates the schedulers' history stores. Each follows the journal with a lag, and occasionally stalls.
// They use a separate random source, so that they do not affect the choices of the steps.
type histories struct {
	w           *world
	rng         *rand.Rand
	lastAdvance time.Time

	ended map[string]uint64 // durable finished records: the entry with their last version
}

// history is the history of one scheduler. It outlives the process.
type history struct {
	through      uint64 // index of the entry up to which it is complete
	stalledUntil time.Time
}

// stepAt is the last step that an entry contains.
type stepAt struct{ index, step uint64 }

const (
	historyInterval   = 2 * time.Second
	maxFinished       = 500
	finishedRetention = 10 * time.Minute
)

func newHistories(w *world) *histories {
	return &histories{w: w, rng: rand.New(rand.NewPCG(w.opts.Seed, 1<<63)), ended: map[string]uint64{}}
}

// advance advances the histories, and reports their positions to the leaders.
func (h *histories) advance() {
	w := h.w
	if w.now.Sub(h.lastAdvance) < historyInterval {
		return
	}
	h.lastAdvance = w.now
	for _, s := range w.schedulers {
		switch hist := &s.history; {
		case !s.isRunning() || s.journalPartitioned:
		case w.calm:
			hist.through = w.journal.index
		case hist.stalledUntil.After(w.now):
		case h.rng.IntN(40) == 0:
			hist.stalledUntil = w.now.Add(time.Duration(h.rng.IntN(600)) * time.Second)
			w.cover("history stands still")
		default:
			hist.through = max(hist.through, w.journal.index-min(w.journal.index, uint64(h.rng.IntN(4))))
		}
	}
	for _, s := range w.schedulers {
		if s.up && s.core != nil {
			s.whenRunning(func() {
				if s.core != nil {
					s.inbox = append(s.inbox, h.positionsFor(s))
					s.announce() // which follows the journal in the same way
				}
			})
		}
	}
}

// positionsFor returns the positions of all histories, as a leader knows them.
func (h *histories) positionsFor(leader *schedulerProcess) core.Histories {
	var out core.Histories
	for _, s := range h.w.schedulers {
		if !s.up {
			continue
		}
		i := sort.Search(len(leader.written), func(i int) bool { return leader.written[i].index > s.history.through })
		at := core.HistoryPosition{Address: s.address(), Through: s.history.through}
		if h.w.opts.Mutant == MutantHistoryAhead {
			i = len(leader.written)
		}
		if i > 0 {
			at.Step = leader.written[i-1].step
		}
		out.Live = append(out.Live, at)
	}
	return out
}

func (s *schedulerProcess) address() string { return fmt.Sprint("s", s.number) }

func isFinished(m core.Record) bool {
	switch m := m.(type) {
	case *record.Task:
		return m.State.Terminal()
	case *record.Run:
		return m.State.Terminal()
	}
	return false
}

// checkRetention checks that a finished record is deleted only if every known history has it, if the
// same entry leaves it to them, or if there are too many.
func (c *checks) checkRetention(key string, before, after core.Record) {
	h, j := c.w.histories, c.w.journal
	switch {
	case isFinished(after):
		h.ended[key] = j.index
		return
	case after != nil || !isFinished(before):
		return
	}
	at := h.ended[key]
	delete(h.ended, key)
	if j.entries[j.index].leftToHistory[key] {
		c.w.cover("finished record left to history")
		return
	}
	c.w.cover("finished record goes")
	if h.isFull(j.entries[j.index]) {
		return
	}
	for _, s := range c.w.schedulers {
		if r, known := j.decoded[record.RecorderKey(s.address())].(*record.Recorder); known && s.history.through < at {
			c.fail("finished work is kept until every history has it: %s, of entry %d, goes with entry %d, "+
				"and the history of %s, seen at %v, has everything up to %d",
				key, at, j.index, s.address(), millis(r.SeenAt), s.history.through)
		}
	}
}

// isFull reports whether the finished records are at their limit. An entry is atomic, so the records that end in it
// count, wherever they are among its writes.
func (h *histories) isFull(e *entry) bool {
	n := len(h.ended)
	for _, wr := range e.writes {
		if isFinished(wr.Record) && h.ended[wr.Key] == 0 {
			n++
		}
	}
	return n >= maxFinished
}

// checkFinishedPruned checks that finished records do not stay forever.
func (c *checks) checkFinishedPruned() {
	s := c.w.leader()
	if s == nil || c.w.hits["takeover with a clock behind"] > 0 {
		return // records that ended under a fast clock are deleted late, and so are all later ones
	}
	before := s.coreAt - (finishedRetention + 3*time.Minute).Milliseconds()
	for key := range c.w.histories.ended {
		var job, run string
		var end int64
		switch m := c.w.journal.decoded[key].(type) {
		case *record.Task:
			job, run, end = m.Job, m.Run, m.EndedAt
		case *record.Run:
			job, run, end = m.Job, m.Id, m.EndedAt
		}
		if end < before && c.w.journal.rollout(job) == nil && !c.hasUnfinishedParent(job, run) {
			c.fail("finished work leaves: %s ended at %v, all histories have it, and it is still there at %v",
				key, millis(end), millis(s.coreAt))
		}
	}
}
