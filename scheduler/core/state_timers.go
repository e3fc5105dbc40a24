package core

func (ClockBehind) isInput() {}
func (ClockJumped) isInput() {}

// timerKind selects the handler of a timer. Timers are never removed, so the handler first checks whether it still
// applies.
type timerKind uint8

const (
	timerBackoff     timerKind = iota // task: its backoff is over
	timerKill                         // task: send KILL (again)
	timerReady                        // task: it may be ready now
	timerUnreachable                  // task: it may have been unreachable for too long
	timerConfirm                      // task: query it if there was no update since its launch
	timerHealthSkip                   // task: its executor may not have confirmed a change of skip-health
	timerTouch                        // job: reconcile it
	timerTimed                        // job: revert temporary changes that have expired
	timerOffers                       // return offers, or send a call about them
	timerReconcile                    // send the next RECONCILE
	timerIdempotency                  // drop expired replies
	timerFinished                     // drop old finished records
	timerCensus                       // report more agents
	timerSuspects                     // review which agents are suspect
	timerGrace                        // continue or end the restore grace period
	timerRoles                        // compare the subscribed Mesos roles with the wanted ones
	timerRebalance                    // job: check whether its instances are spread evenly
	timerLinger                       // forget executors that have waited long enough
	timerHold                         // a hold ends, or its deadline passes
	timerStop                         // a stop of cluster-wide work expires
	timerRelease                      // replace more of the tasks that the brake was delaying
	timerOutage                       // an outage, or the return of its agents, may be over
	timerAbsence                      // agents have become absent, or have returned
	timerStrays                       // pinned tasks have waited long enough for Mesos to report strays
	timerGone                         // task: Mesos reported it as gone, and it should have stopped by now
	timerPreempt                      // check whether production tasks fit nowhere
	timerBacklog                      // continue work that did not fit into the budget of a step

	timerKinds = iota
)

type timer struct {
	at   int64
	seq  uint64 // ties are first in, first out
	kind timerKind
	task *task
	job  *job
}

// timers is a binary heap by (at, seq).
type timers struct {
	heap    []timer
	seq     uint64
	pending [timerKinds]int // by kind
}

func (h *timers) add(t timer) {
	h.seq++
	h.pending[t.kind]++
	t.seq = h.seq
	h.heap = append(h.heap, t)
	for i := len(h.heap) - 1; i > 0; {
		parent := (i - 1) / 2
		if !h.less(i, parent) {
			break
		}
		h.heap[i], h.heap[parent] = h.heap[parent], h.heap[i]
		i = parent
	}
}

func (h *timers) less(i, j int) bool {
	a, b := &h.heap[i], &h.heap[j]
	return a.at < b.at || a.at == b.at && a.seq < b.seq
}

// next returns when the first timer is due, 0 if there is none.
func (h *timers) next() int64 {
	if len(h.heap) == 0 {
		return 0
	}
	return h.heap[0].at
}

// pop removes and returns the first timer that is due.
func (h *timers) pop(now int64) (timer, bool) {
	if len(h.heap) == 0 || h.heap[0].at > now {
		return timer{}, false
	}
	first, last := h.heap[0], len(h.heap)-1
	h.pending[first.kind]--
	h.heap[0] = h.heap[last]
	h.heap[last] = timer{}
	h.heap = h.heap[:last]
	if limit := cap(h.heap); limit > 1024 && last < limit/4 {
		h.heap = append(make([]timer, 0, limit/2), h.heap...) // shrink after a burst
	}
	for i := 0; ; {
		smallest := i
		for child := 2*i + 1; child <= 2*i+2 && child < last; child++ {
			if h.less(child, smallest) {
				smallest = child
			}
		}
		if smallest == i {
			return first, true
		}
		h.heap[i], h.heap[smallest] = h.heap[smallest], h.heap[i]
		i = smallest
	}
}
