package plan

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// checkDowngrade warns if the spec keeps the job's version, although a later one has opened volumes.
func (p *planner) checkDowngrade() {
	isNewVersion := slices.ContainsFunc(p.Changes, func(c api.SpecChange) bool { return c.Restart })
	if isNewVersion || !p.spec.IsStateful() {
		return
	}
	if openedBy := p.newerVolumes(); len(openedBy) > 0 {
		first := slices.Min(slices.Collect(maps.Keys(openedBy)))
		p.Warnings = append(p.Warnings, steps.DowngradeWarning(p.job.Deploy, first, openedBy[first]))
	}
}

// newerVolumes returns, by instance, the generations after the job's that have opened volumes.
func (p *planner) newerVolumes() map[int]uint32 {
	target := p.generation(p.job.Deploy)
	openedBy := map[int]uint32{}
	p.state.Instances(p.Job, func(i *record.Instance) bool {
		if i.HasNewerVolumes(target) {
			openedBy[int(i.Number)] = i.Volumes
		}
		return true
	})
	for number, s := range p.slots {
		for _, t := range s.tasks {
			gen := p.generation(t.Deploy)
			if gen <= target || t.StopAt != 0 {
				continue
			}
			if spec := p.specOf(t); spec != nil && spec.IsStateful() {
				openedBy[number] = gen
			}
		}
	}
	return openedBy
}
