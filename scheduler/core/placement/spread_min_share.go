package placement

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// A service may require a share of its instances where a condition holds: {"spot != true": 70%}. The share counts the
// desired instances, not the running ones: of 10, up to 3 may be elsewhere, even while the others wait for capacity.
// Instances count as for spreads, see layout.
//
// While too few instances meet the condition, new ones go where it holds as long as there is capacity. They go
// elsewhere only if the remaining ones can still make up for it.

// shares are the conditions that a service wants a share of its instances to meet.
type shares struct {
	conditions
	minimum []api.Portion // by condition
}

// wanted returns how many instances the service should have.
func (cl *Class) wanted() int {
	if cl.Wanted == nil {
		return cl.instances
	}
	return cl.Wanted()
}

// shareCounts counts the instances that will meet the conditions of shares.
type shareCounts struct {
	instances   int
	meet        [api.MaxMinShare]int // by condition
	minimum     [api.MaxMinShare]int // how many there should be
	underfilled uint32               // conditions that too few instances meet
	required    uint32               // conditions that every further instance must meet
}

func (h *shareCounts) add(met uint32, n int) {
	h.instances += n
	for i := range h.meet {
		if met&(1<<i) != 0 {
			h.meet[i] += n
		}
	}
}

// evaluate compares the counts with the desired shares.
func (h *shareCounts) evaluate(cl *Class) {
	wanted := cl.wanted()
	h.underfilled, h.required = 0, 0
	for i, portion := range cl.shares.minimum {
		h.minimum[i] = portion.Of(wanted)
		if h.meet[i] < h.minimum[i] {
			h.underfilled |= 1 << i
		}
		if h.instances-h.meet[i] >= wanted-h.minimum[i] {
			h.required |= 1 << i
		}
	}
}

// unblockForShares retries a blocked class with shares when it gets another task: with more instances, more of them may
// run elsewhere.
func (p *Placer) unblockForShares(cl *Class) {
	if cl.blocked && len(cl.shares.all) > 0 {
		cl.blocked, p.WantsOffers = false, true
	}
}

// breaksShare reports whether too few instances would be left for the share of a condition that the
// agent does not meet.
func (cl *Class) breaksShare(a *agent) bool {
	l := cl.siblings.layout
	return l != nil && l.shares.required&^cl.shares.metBy(a) != 0
}

// unmetShares returns how many of the underfilled conditions an agent does not meet.
func (l *layout) unmetShares(a *agent) int {
	if l.shares.underfilled == 0 {
		return 0
	}
	return bits.OnesCount32(l.shares.underfilled &^ l.class.shares.metBy(a))
}

func (cl *Class) shareTexts() string {
	l := cl.siblings.layout
	if l == nil {
		return ""
	}
	var texts []string
	for i, con := range cl.shares.all {
		if l.shares.required&(1<<i) != 0 {
			texts = append(texts, fmt.Sprintf("at least %d of %d instances must run where %s, and %d run elsewhere",
				l.shares.minimum[i], cl.wanted(), con, l.shares.instances-l.shares.meet[i]))
		}
	}
	return strings.Join(texts, "; ")
}

// missing returns how many more instances should be where conditions hold.
func (h *shareCounts) missing() (n int) {
	for i := range h.meet {
		n += max(h.minimum[i]-h.meet[i], 0)
	}
	return n
}

// removeInstance removes an instance that meets no conditions, to see where it may go. It returns the previous value of
// required.
func (h *shareCounts) removeInstance(cl *Class) (required uint32) {
	required = h.required
	h.instances--
	h.evaluate(cl)
	return required
}

// findUnderfilled returns a condition that too few instances meet, as a bit, and searches for capacity where it holds.
func (u *Unevenness) findUnderfilled() (short uint32) {
	for i := range u.class.shares.all {
		bit := uint32(1) << i
		if u.layout.shares.underfilled&bit == 0 {
			continue
		}
		var better []*agent
		for _, a := range u.placer.group(nil).agents {
			if u.class.shares.metBy(a)&bit != 0 {
				better = append(better, a)
			}
		}
		short = bit
		u.agent = u.placer.agentWithCapacity(u.class, better)
		if u.agent != nil {
			break
		}
	}
	return short
}

func (u *Unevenness) describeShare() string {
	i, h := bits.TrailingZeros32(u.short), u.layout.shares
	return fmt.Sprintf("%d of %d instances run where %s, and at least %d should",
		h.meet[i], h.instances, u.class.shares.all[i], h.minimum[i])
}
