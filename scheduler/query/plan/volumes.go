package plan

import (
	"fmt"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// attachedVolumes returns the volumes that the job's instances have, or had.
func (p *planner) attachedVolumes() (all []*record.Volume) {
	p.state.JobVolumes(p.Job, func(v *record.Volume) bool {
		if v.IsAttached() {
			all = append(all, v)
		}
		return true
	})
	return all
}

// statefulInstances returns how many sets of volumes the spec needs.
func (p *planner) statefulInstances() int {
	if p.spec.Kind == api.KindService {
		return p.desiredInstances()
	}
	return 1
}

// describeVolumes says which volumes would be created, reused, grown and orphaned.
func (p *planner) describeVolumes() {
	if p.Action == api.PlanNone {
		return
	}
	add := func(verb string, n int, format string, args ...any) {
		if n > 0 {
			p.Volumes = append(p.Volumes, verb+" "+english.Count(n, "volume")+fmt.Sprintf(format, args...))
		}
	}
	unneeded, n := p.attachedVolumes(), p.statefulInstances()
	for _, spec := range p.spec.PersistentVolumes() {
		kept, reused, grown := 0, 0, 0
		unneeded = slices.DeleteFunc(unneeded, func(v *record.Volume) bool {
			if v.Name != spec.Name || int(v.Instance) >= n {
				return false
			}
			if kept++; v.Orphaned != "" {
				reused++
			}
			if v.Size < placement.SizeOf(spec) {
				grown++
			}
			return true
		})
		size := "of " + placement.BytesOf(placement.SizeOf(spec)).String()
		if spec.Disk == api.DiskMount {
			size = "on a mount disk " + size + " or more, all of which must fit into the team's quota"
		}
		add("creates", n-kept, " named %s, empty, %s", spec.Name, size)
		add("reuses", reused, " named %s, with the data of earlier instances", spec.Name)
		add("grows", grown, " named %s to %s, which a rollback does not undo", spec.Name, spec.Size)
	}
	unneeded = slices.DeleteFunc(unneeded, func(v *record.Volume) bool { return v.Orphaned != "" })
	add("orphans", len(unneeded), "; the data is kept until `perigee volume remove`")
}

// simulateReservations checks each instance on the agent of its volumes, and places those that have none.
func (p *planner) simulateReservations(f *placement.Trial) {
	kept := make([][]*record.Volume, p.statefulInstances())
	for _, v := range p.attachedVolumes() {
		isUsed := slices.ContainsFunc(p.spec.Volumes, func(spec api.Volume) bool { return spec.Name == v.Name })
		if int(v.Instance) >= len(kept) || !isUsed && v.Orphaned != "" {
			continue
		}
		if kept[v.Instance] == nil {
			f.CountReservation(v)
		}
		kept[v.Instance] = append(kept[v.Instance], v)
	}
	first, firstWait := 0, ""
	if p.keepsTasks() {
		first = p.currentInstances()
	}
	for i := first; i < len(kept); i++ {
		var old *record.Task
		oldSpec := p.old
		if i < len(p.slots) && len(p.slots[i].tasks) > 0 {
			old = p.slots[i].tasks[0]
			oldSpec = p.specOf(old)
		}
		if len(kept[i]) > 0 {
			if obstacle := f.GrowReservation(&p.spec, kept[i], old, oldSpec); obstacle != "" {
				p.Fit.Fits, p.Fit.Needs = false, 1
				p.Fit.Summary = fmt.Sprintf("instance %d cannot be placed: %s", i, obstacle)
				return
			}
			continue
		}
		if old != nil {
			f.Count(old, false)
			f.Vacate(old, false, oldSpec)
		}
		wait, ok := f.PlaceReservation(uint32(i))
		if !ok {
			p.reportNoFit(f, wave{first: i, last: i, size: 1})
			return
		}
		if wait != "" && firstWait == "" {
			firstWait = wait
			p.warnf("instance %d will not start immediately: %s", i, wait)
		}
	}
	if reason := f.Misplaced(); reason != "" {
		p.warnf("with the current agents, %s", reason)
	}
	p.Fit.Needs, p.Fit.Room = len(kept)-first, len(kept)-first
	p.Fit.Summary = "fits: each instance can be placed with its volumes"
}
