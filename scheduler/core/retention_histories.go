package core

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Histories reports the positions of the live schedulers' histories. It arrives when they change, at most
// once a second, and occasionally otherwise.
type Histories struct {
	Live []HistoryPosition
	// Shared means that all schedulers use one history, so other known ones no longer count.
	Shared bool
}

// HistoryPosition is the position of one scheduler's history.
type HistoryPosition struct {
	Address string // of the scheduler
	Through uint64 // index of the last journal entry up to which it is complete
	// Last step in that entry; HistoryLoaded if it has only the loaded records, 0 if it lacks some of them.
	Step uint64
}

func (Histories) isInput() {}

// HistoryLoaded is the step of a history that has all records loaded at the start of the leadership.
const HistoryLoaded = loadStep

const (
	// deadHistoryTTL is how long the history of a dead scheduler still counts, in ms.
	deadHistoryTTL = 24 * 60 * 60 * 1000
	// seenInterval is how often a record confirms that a scheduler is live, in ms.
	seenInterval = 60 * 60 * 1000
)

func (h *histories) find(address string) (int, bool) {
	return slices.BinarySearchFunc(h.known, address, func(k *history, a string) int {
		return cmp.Compare(k.rec.Address, a)
	})
}

func (h *histories) load(rec *record.Recorder) {
	i, _ := h.find(rec.Address)
	h.known = slices.Insert(h.known, i, &history{rec: rec})
}

// updateHistories stores the positions of the histories, and drops the finished records that all of them
// have. It writes the positions only if that drops something, or if a record is new or old. Otherwise
// each entry would move the histories, and so cause another entry.
func (rt *retention) updateHistories(e Histories) {
	h := &rt.histories
	for _, k := range h.known {
		k.live = false
	}
	var changed []*history
	for _, pos := range e.Live {
		i, known := h.find(pos.Address)
		if !known {
			k := &history{rec: &record.Recorder{Address: pos.Address}}
			h.known = slices.Insert(h.known, i, k)
		}
		k := h.known[i]
		k.live, k.step = true, pos.Step
		if k.rec.Through != pos.Through || rt.now-k.rec.SeenAt >= seenInterval {
			next := proto.CloneOf(k.rec)
			next.Through, next.SeenAt = pos.Through, rt.now
			if !known || rt.now-k.rec.SeenAt >= seenInterval {
				rt.writeRecorder(next)
			} else {
				changed = append(changed, k)
			}
			k.rec = next
		}
	}
	h.known = slices.DeleteFunc(h.known, func(k *history) bool {
		gone := !k.live && (e.Shared || rt.now-k.rec.SeenAt > deadHistoryTTL && rt.now >= rt.noExpiryUntil)
		if gone {
			rt.delete(record.RecorderKey(k.rec.Address))
		}
		return gone
	})
	if rt.markRecordedThrough(h.completeThrough()) {
		for _, k := range changed {
			rt.writeRecorder(k.rec)
		}
	}
}

// completeThrough returns the step up to which all histories are complete.
func (h *histories) completeThrough() uint64 {
	if len(h.known) == 0 {
		return 0
	}
	slowest := slices.MinFunc(h.known, func(a, b *history) int { return cmp.Compare(a.step, b.step) })
	return slowest.step
}

func (rt *retention) writeRecorder(rec *record.Recorder) {
	rt.put(record.RecorderKey(rec.Address), rec)
}

// markRecordedThrough marks the records that all histories have up to a step, and reports whether there were
// any new ones.
func (rt *retention) markRecordedThrough(step uint64) bool {
	if step <= rt.through {
		return false
	}
	rt.through = step
	n := markRecorded(&rt.tasks, step, rt.dropTask)
	n += markRecorded(&rt.runs, step, rt.dropRun)
	return n > 0
}
