package placement

// Tasks without GPUs avoid agents with GPUs as long as others have capacity. Otherwise those agents would be full when
// a task needs GPUs.

// noGPUs stands for the most free GPUs in explanations if the scheduler may not use any agent's GPUs.
const noGPUs = -1

// countGPUs updates the numbers of agents with GPUs after an agent has changed.
func (p *Placer) countGPUs(a *agent) {
	prev, counted := a.hasGPUs, a.offersGPUs
	a.hasGPUs = a.total.GPUs > 0 || a.free.GPUs > 0 || a.used.GPUs > 0
	a.offersGPUs = a.hasGPUs && a.offeredIndex >= 0
	p.withGPUs += boolDelta(prev, a.hasGPUs)
	p.offeringGPUs += boolDelta(counted, a.offersGPUs)
}

// boolDelta returns the change of a count when a condition goes from prev to cur.
func boolDelta(prev, cur bool) int {
	switch {
	case cur && !prev:
		return 1
	case prev && !cur:
		return -1
	}
	return 0
}

// avoidsGPUs reports whether the tasks of a class should prefer agents without GPUs. That matters only if
// some of the offering agents have GPUs and others do not.
func (p *Placer) avoidsGPUs(cl *Class) bool {
	return p.offeringGPUs > 0 && cl.need.GPUs == 0 && p.offeringGPUs < len(p.offered)
}

// avoidsMoveTo reports whether the tasks of a class should not move to an agent.
func (p *Placer) avoidsMoveTo(cl *Class, a *agent) bool {
	wastesGPUs := a.hasGPUs && cl.need.GPUs == 0 && p.withGPUs < len(p.all)
	return a.lastResort || a.isSuspect || wastesGPUs
}

// gpuCount formats a number of GPUs.
func gpuCount(n int64) string {
	if n == 1000 {
		return "1 GPU"
	}
	return formatThousandths(n) + " GPUs"
}
