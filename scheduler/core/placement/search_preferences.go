package placement

import (
	"fmt"
	"math/bits"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// penalty is lower for an agent that a class prefers: one that meets more of its preferences, or as many
// but earlier ones.
func (cl *Class) penalty(a *agent) int64 {
	if len(cl.prefers.all) == 0 {
		return 0
	}
	return cl.prefers.penalty(cl.prefers.metBy(a))
}

func (c *conditions) penalty(met uint32) int64 {
	n := len(c.all)
	unmet := (uint32(1)<<n - 1) &^ met
	return int64(bits.OnesCount32(unmet))<<api.MaxPrefer | int64(bits.Reverse32(unmet)>>(32-n))
}

// minPenalty returns the lowest penalty of any agent, since there may be none that meets all preferences.
func (p *Placer) minPenalty(cl *Class) int64 {
	if len(cl.prefers.all) == 0 || cl.prefers.byHosts {
		return 0
	}
	for ; cl.examples < len(p.examples); cl.examples++ {
		penalty := cl.prefers.penalty(cl.prefers.metAt(p.examples[cl.examples]))
		if cl.examples == 0 || penalty < cl.minPenalty {
			cl.minPenalty = penalty
		}
	}
	return cl.minPenalty
}

// penaltyBits is the width of a penalty.
const penaltyBits = api.MaxPrefer + 5

// preferenceText describes how many agents meet each preference. It returns "" if there are none.
func (p *Placer) preferenceText(cl *Class) string {
	if len(cl.prefers.all) == 0 {
		return ""
	}
	meet := make([]int, len(cl.prefers.all))
	for _, a := range p.agents {
		met := cl.prefers.metBy(a)
		for i := range meet {
			meet[i] += int(met >> i & 1)
		}
	}
	texts := make([]string, len(meet))
	for i, con := range cl.prefers.all {
		texts[i] = fmt.Sprintf("%s (%d of %d agents)", con, meet[i], len(p.agents))
	}
	return "prefers " + strings.Join(texts, ", ")
}
