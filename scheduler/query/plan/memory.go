package plan

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// estimateMemory computes how much memory runs would get now, if it is sized from the usage of earlier runs.
func (p *planner) estimateMemory() {
	auto := p.spec.AutoMemory
	if auto == nil {
		return
	}
	m := &api.PlanMemory{By: auto.Names(), First: p.spec.Needs().Memory}
	p.Memory = m
	if p.old == nil || p.old.AutoMemory == nil || !slices.Equal(p.old.AutoMemory.Names(), m.By) {
		return // the existing estimates do not apply to the new spec
	}
	p.state.Estimates(p.Job, func(e *record.Estimate) bool {
		size := auto.After(api.Bytes(e.Expected()) * api.MiB)
		m.Known++
		if m.Known == 1 {
			m.Least = size
		}
		m.Least, m.Most = min(m.Least, size), max(m.Most, size)
		return true
	})
}
