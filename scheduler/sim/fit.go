package sim

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// site is a machine with one of the agent IDs that it has had.
type site struct {
	*agent
	id string
}

// fit decides where a task can start. The records leave some cases open, such as which spec's rules a reservation has
// during a deploy. A check that demands a start sets strict, and a check that forbids one does not.
type fit struct {
	*layout
	slot   slot
	spec   *parsedSpec
	needs  placement.Amounts
	pin    string
	strict bool
	// isOffered means that Mesos has offered its ports. It does so before it reports the end of the task that had them.
	isOffered  bool
	offered    placement.Amounts // free for the same reason, whatever the records say
	freedPorts int               // by the task that it replaces, likewise
	// earlier has the records before a step. A stop in that step may have counted on the dedications in them.
	earlier map[string]core.Record
}

func (l *layout) fitOf(t *record.Task, strict bool) fit {
	spec := l.specOf(t)
	return fit{layout: l, slot: slotOf(t), spec: spec, needs: needsOf(spec, t), pin: t.Pin, strict: strict}
}

// ownVolumes returns the existing volumes that the task would use.
func (f fit) ownVolumes() (own []*record.Volume) {
	for _, r := range f.residents {
		for _, v := range r.volumes {
			named := func(spec api.Volume) bool { return spec.Name == v.Name }
			if r.slot == f.slot && v.IsAttached() && f.spec.IsStateful() &&
				(r.isReservation() || slices.ContainsFunc(f.spec.Volumes, named)) {
				own = append(own, v)
			}
		}
	}
	return own
}

// fitsAny reports whether one of the agents has no obstacle. It first rules out a full agent by its own tasks and the
// volumes, since visiting all residents for each of thousands of agents takes too long.
func (f fit) fitsAny(sites []site) bool {
	var volumes []*resident
	tasksOn := map[*agent][]*resident{}
	for _, r := range f.residents {
		if r.volumes != nil {
			volumes = append(volumes, r)
		} else {
			tasksOn[r.agent] = append(tasksOn[r.agent], r)
		}
	}
	own, local := f.ownVolumes(), f
	local.layout = &layout{state: f.state, c: f.c}
	return slices.ContainsFunc(sites, func(at site) bool {
		local.residents = slices.Concat(volumes, tasksOn[at.agent])
		return f.agentObstacle(at) == "" && local.roomObstacle(at, own) == "" && f.obstacle(at) == ""
	})
}

// obstacle returns why the task cannot start on an agent, or "".
func (f fit) obstacle(at site) string {
	own := f.ownVolumes()
	isElsewhere := func(v *record.Volume) bool { return v.Agent != at.id || v.State == volumeLost }
	if f.pin != "" && f.pin != at.id || slices.ContainsFunc(own, isElsewhere) {
		return "it belongs to another agent"
	}
	if slices.ContainsFunc(own, func(v *record.Volume) bool { return v.Role != f.spec.MesosRole }) {
		return "its volume is in another role"
	}
	if slices.ContainsFunc(own, (*record.Volume).GetHalfDone) {
		return "a command on its volume was interrupted"
	}
	if reason := cmp.Or(f.agentObstacle(at), f.roomObstacle(at, own)); reason != "" {
		return reason
	}
	if f.pin != "" && f.strict {
		return cmp.Or(f.ruleObstacle(at), f.nearObstacle(at)) // it may be of a spec from before per_agent
	}
	if f.strict && slices.ContainsFunc(own, func(v *record.Volume) bool { return v.Orphaned != "" }) &&
		f.reservationOf(f.slot) == nil {
		return cmp.Or(f.returnObstacle(at), f.portObstacle(at, true))
	}
	if own != nil && f.strict && f.rollout(f.slot.job) != nil { // the deploy may have added a rule
		return cmp.Or(f.returnObstacle(at), f.nearObstacle(at), f.portObstacle(at, true))
	}
	if own != nil {
		return cmp.Or(f.stageObstacle(at), f.portObstacle(at, f.strict))
	}
	if f.pin != "" {
		return f.portObstacle(at, f.strict)
	}
	return cmp.Or(f.ruleObstacle(at), f.nearObstacle(at))
}

// agentObstacle checks the rules that depend only on the agent.
func (f fit) agentObstacle(at site) string {
	switch port := f.spec.fixedPort(); {
	case !at.meets(f.spec.Constraints...):
		return "it does not meet the constraints"
	case !at.runs(f.spec):
		return "it cannot run the image"
	case port >= firstPort+agentPorts:
		return "it does not have the fixed port"
	}
	return f.setAsideObstacle(at)
}

func (f fit) roomObstacle(at site, own []*record.Volume) string {
	free, needs, mounts := f.roomOn(at), f.needs, 0
	free.Amounts = free.Minus(f.outOfReach(at))
	if r := f.reservationOf(f.slot); r != nil && own != nil {
		needs = needs.Minus(r.needs)
	}
	for _, spec := range f.spec.PersistentVolumes() {
		size := int64(0)
		if i := slices.IndexFunc(own, func(v *record.Volume) bool { return v.Name == spec.Name }); i >= 0 {
			size = own[i].Size
		}
		if spec.Disk != api.DiskMount {
			needs.Disk += max(placement.SizeOf(spec)-size, 0)
		} else if size == 0 {
			mounts++
		}
	}
	if f.strict {
		free.ports -= len(f.reservedPorts(at))
		free.Amounts = free.Minus(f.headroom(at))
	}
	lacksPorts := max(free.ports, f.freedPorts) < len(f.spec.Ports)
	if !covers(free.Max(f.offered), needs) || lacksPorts || max(free.mounts, 0) < mounts {
		return "it has no room"
	}
	return ""
}

// headroom returns what must stay free to verify a volume that has only its disk, or may after a preemption.
func (f fit) headroom(at site) placement.Amounts {
	for _, r := range f.residents {
		if r.volumes == nil || r.agentID != at.id || r == f.reservationOf(f.slot) {
			continue
		}
		mayYield := isProduction(f.slot.job) && !isProduction(r.job)
		if !r.isReservation() || r.needs.CPUs == 0 || mayYield {
			return placement.NeedsOf(core.OneOffSpec(nil)).Plus(overhead)
		}
	}
	return placement.Amounts{}
}

// reservedPorts returns the unused fixed ports that the reservations of other instances hold on an agent.
func (f fit) reservedPorts(at site) (ports []uint32) {
	for _, r := range f.residents {
		if r.agentID != at.id || r.slot == f.slot || isProduction(f.slot.job) && !isProduction(r.job) {
			continue
		}
		for _, v := range r.volumes {
			for _, port := range v.Ports {
				if !slices.Contains(r.task.GetPorts(), port) {
					ports = append(ports, port)
				}
			}
		}
	}
	return ports
}

// holdsFor reports whether a condition holds for a resident's spec. Core does not read that of a quarantined job.
func (f fit) holdsFor(r *resident, condition func(*parsedSpec) bool) bool {
	if f.strict {
		return slices.ContainsFunc(r.specs, condition)
	}
	return r.specs != nil && !f.isQuarantined(r.job) &&
		!slices.ContainsFunc(r.specs, func(s *parsedSpec) bool { return !condition(s) })
}

// counts reports whether a resident is in the same domain as an agent. It may not count if its agent has left, or if
// only a rollback would use its volumes.
func (f fit) counts(r *resident, at site, attribute string) bool {
	if r.specs == nil || r.agent.value(attribute) != at.value(attribute) {
		return false
	}
	return f.strict || f.decoded[record.AgentKey(r.agentID)] != nil && !f.isQuarantined(r.job) &&
		(r.task != nil || r.specs[0].IsStateful())
}

// yields reports whether an idle reservation outside production does not count against production on its machine.
func (f fit) yields(r *resident, at site) bool {
	return isProduction(f.slot.job) && !isProduction(r.job) && r.task == nil && r.agent == at.agent &&
		(r.hasYielded || !f.strict && r.needs.CPUs == 0)
}

// repels reports whether a spec keeps a job off an agent, or itself, because of where a resident is.
func (f fit) repels(s *parsedSpec, job string, r *resident, at site) bool {
	for pattern, attribute := range s.Apart {
		if matches(pattern, job) && f.counts(r, at, attribute) {
			return true
		}
	}
	return false
}

// isApartFrom reports whether apart forbids an agent because of a resident, in either direction.
func (f fit) isApartFrom(r *resident, at site) bool {
	return r.job != f.slot.job && !f.yields(r, at) && (f.repels(f.spec, r.job, r, at) ||
		f.holdsFor(r, func(s *parsedSpec) bool { return f.repels(s, f.slot.job, r, at) }))
}

// stageObstacle checks apart for a task on its volumes, where it holds only between production and the other stages.
// Without preemption, production does not wait for that.
func (f fit) stageObstacle(at site) string {
	if isProduction(f.slot.job) && !f.c.w.has(withPreemption) {
		return ""
	}
	for _, r := range f.residents {
		if isProduction(r.job) != isProduction(f.slot.job) && r.agent == at.agent &&
			(f.strict || r.task != nil && r.agentID == at.id) && f.isApartFrom(r, at) {
			return fmt.Sprintf("it must be apart from %v", r)
		}
	}
	return ""
}

// holdsPort reports whether a reservation has a fixed port. One that has yet to use it may have found it taken.
func (f fit) holdsPort(r *resident, port uint32) bool {
	return slices.ContainsFunc(r.volumes, func(v *record.Volume) bool {
		return slices.Contains(v.Ports, port) || f.holdsFor(r, func(s *parsedSpec) bool {
			return s.fixedPort() == port && (f.strict || isProduction(r.job) && f.c.volumes.lastSpec[v.Id] == s)
		})
	})
}

func (f fit) portObstacle(at site, countIdle bool) string {
	port := f.spec.fixedPort()
	for _, r := range f.residents {
		if port == 0 || r.agentID != at.id && (r.volumes == nil || !f.strict) || !f.counts(r, at, "host") {
			continue
		}
		isReserved := countIdle && r.slot != f.slot && f.holdsPort(r, port) && !(r.hasYielded && f.yields(r, at))
		if isReserved || !f.isOffered && slices.Contains(r.task.GetPorts(), port) {
			return fmt.Sprintf("%v has the fixed port", r)
		}
	}
	if f.strict && port != 0 && f.mayBeKept(at, func(s *parsedSpec) bool { return s.fixedPort() == port }) {
		return "another service keeps the fixed port"
	}
	return f.checkObstacle(at)
}

// checkObstacle checks that no other job checks the same port of the host.
func (f fit) checkObstacle(at site) string {
	if !f.spec.checksHostPort() {
		return ""
	}
	for _, r := range f.residents {
		if r.job == f.slot.job || !f.counts(r, at, "host") || f.yields(r, at) {
			continue
		}
		if r.task != nil && r.agentID == at.id && f.specOf(r.task).checksHostPort() ||
			f.strict && r.volumes != nil && f.holdsFor(r, (*parsedSpec).checksHostPort) {
			return fmt.Sprintf("%v would answer its check", r)
		}
	}
	if f.strict && f.mayBeKept(at, (*parsedSpec).checksHostPort) {
		return "another service keeps the checked port"
	}
	return ""
}

// mayBeKept reports whether another service has had a port of an agent, and still lacks instances. Production
// keeps its ports during a pause, and other stages keep none from it.
func (f fit) mayBeKept(at site, usesPort func(*parsedSpec) bool) bool {
	return slices.ContainsFunc(f.jobs(), func(j *record.Job) bool {
		return j.Key != f.slot.job && usesPort(f.targetOf(j)) && f.c.tasks.hasRunOn[jobHost{j.Key, at.host}] &&
			(isProduction(j.Key) || !j.Paused && !isProduction(f.slot.job)) &&
			f.servedInstances(j) < int(j.Instances)
	})
}

// ruleObstacle checks the rules that other residents can break.
func (f fit) ruleObstacle(at site) string {
	if f.spec.checksHostPort() && !f.spec.PerAgent && f.siblingsIn(at, "host") > 0 {
		return "another task would answer its check"
	}
	for attribute, limit := range f.spec.Limits {
		if f.siblingsIn(at, attribute) >= limit {
			return "the limit per " + attribute + " is reached"
		}
	}
	for _, r := range f.residents {
		if f.isApartFrom(r, at) {
			return fmt.Sprintf("it must be apart from %v", r)
		}
	}
	for condition := range f.spec.MinShare {
		if f.strict && !at.meets(condition) {
			return "min_share may need it elsewhere"
		}
	}
	return f.portObstacle(at, true)
}

// siblingsIn counts the job's residents in the domain of an agent.
func (f fit) siblingsIn(at site, attribute string) (n int) {
	for _, r := range f.residents {
		if r.job == f.slot.job && f.counts(r, at, attribute) && (f.strict || r.volumes == nil || r.slot != f.slot) {
			n++
		}
	}
	return n
}

func (f fit) nearObstacle(at site) string {
	for pattern, attribute := range f.spec.Near {
		other := f
		other.strict = !f.strict // here, a resident helps
		isNear, mayBeFirst := false, !f.strict
		for _, r := range f.residents {
			if r.specs != nil && matches(pattern, r.job) {
				isNear = isNear || other.counts(r, at, attribute)
				mayBeFirst = mayBeFirst && (f.isBarred(r.agent.host) || !f.counts(r, site{agent: r.agent}, "host"))
			}
		}
		if !isNear && !mayBeFirst {
			return "it must be near " + pattern
		}
	}
	return ""
}

// avoids reports whether an agent is only a last resort, since it is suspect, or has GPUs that the task does not need.
func (f fit) avoids(at site) bool { return f.isSuspect(at) || at.total.GPUs > 0 && f.needs.GPUs == 0 }

func matches(pattern, job string) bool {
	ok, _ := path.Match(pattern, job) // the patterns are valid
	return ok
}

// checksHostPort reports whether the spec checks a port of the host by number. All simulated specs use the same one.
func (s *parsedSpec) checksHostPort() bool {
	return s.Ready.Check().PortNumber() != 0 && s.NetworkMode() == api.NetworkHost
}

// fixedPort returns 0 if the spec has none. No simulated spec has several.
func (s *parsedSpec) fixedPort() uint32 { return uint32(s.PortMappings["http"].Host) }

// isDue reports whether a task is pending, and certainly waits for nothing but an agent. now is core's time.
func (l *layout) isDue(t *record.Task, now int64) bool {
	if t == nil || t.State != taskPending || t.NotBefore > now || l.job(t.Job).Paused || l.isQuarantined(t.Job) ||
		isOneOff(t.Job) || l.lends(t.Job) {
		return false
	}
	spec := l.specOf(t)
	if l.allowanceOf(t.Job) != nil && (t.Run != "" || spec.IsStateful()) {
		return false
	}
	if t.Run == "" {
		return !spec.IsStateful() || len(l.live.slots[slotOf(t)]) == 1
	}
	if r, _ := l.decoded[record.RunKey(t.Job, t.Run)].(*record.Run); r.GetAwaitsSlot() {
		return false
	}
	limit := l.targetOf(l.job(t.Job)).MaxRunning
	if spec.IsStateful() {
		limit = 1
	}
	return limit == 0 || l.launchedRuns(t.Job) < limit
}

// allowanceOf returns the quota that applies to a job, or nil.
func (s *state) allowanceOf(job string) *record.Allowance {
	team, _, _ := api.JobKey(job).Split()
	q, _ := s.decoded[record.QuotaKey(team)].(*record.Quota)
	if isProduction(job) {
		return q.GetProduction()
	}
	return q.GetOther()
}
