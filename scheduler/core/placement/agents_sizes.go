package placement

import "math"

// MaxMemory returns the most memory that a task of a class could get, with its other requests, on an idle agent. An
// agent that is only held or in maintenance counts. The search ends at the first agent that has the requested memory.
// The result is 0 if no agent suits the task, and math.MaxInt64 if the size of one is unknown.
func (p *Placer) MaxMemory(cl *Class, requests Amounts) (memory int64) {
	overhead := cl.need.Minus(cl.requests)
	others := requests.Plus(overhead)
	others.Memory = 0
	for i := 0; i < len(p.all) && memory < requests.Memory; i++ {
		a := p.all[i].in(cl.role)
		if p.isRuledOut(a, cl) {
			continue
		}
		if a.total == (Amounts{}) {
			return math.MaxInt64
		}
		if a.total.covers(others) {
			memory = max(memory, a.total.Memory-overhead.Memory)
		}
	}
	return memory
}

// isRuledOut reports whether a class could not use an agent even after its hold or maintenance.
func (p *Placer) isRuledOut(a *agent, cl *Class) bool {
	isOutOfRegion := a.mesosBarred == BarredRegion && !cl.leavesRegion
	return p.retired[a.host] || a.mesosBarred == BarredGPUs || isOutOfRegion || !cl.suits(a)
}
