package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// layout is what occupies the agents, according to some records. It shares no decisions with package placement.
type layout struct {
	*state
	c         *checks
	residents []*resident
}

// resident is a launched task without volumes, or the volumes of an instance with the task that runs on them.
type resident struct {
	slot
	agent   *agent
	agentID string
	task    *record.Task // nil for idle volumes
	volumes []*record.Volume
	// specs has several entries while a deploy changes what volumes are reserved for, and none for orphaned ones.
	specs []*parsedSpec
	needs placement.Amounts // apart from the volumes themselves
	// hasYielded means that a preemption is assumed to have left it only its disk space.
	hasYielded bool
}

func (c *checks) layoutOf(s *state) *layout {
	l := &layout{state: s, c: c}
	for _, v := range s.volumes() {
		l.addVolume(v)
	}
	for _, t := range s.liveTasks() {
		spec, r := l.specOf(t), l.reservationOf(slotOf(t))
		isOwn := r != nil && spec.IsStateful()
		if isOwn && !slices.Contains(r.specs, spec) {
			r.specs = append(r.specs, spec)
		}
		switch {
		case t.State == taskPending, s.hasEndedInQuarantine(t), isOneOff(t.Job): // which runs on a reservation
		case isOwn && slices.ContainsFunc(r.volumes, func(v *record.Volume) bool { return v.Task == t.Id }):
			r.task, r.needs = t, r.needs.Max(needsOf(spec, t))
		default:
			l.residents = append(l.residents, &resident{slot: slotOf(t), agent: c.w.byHost[t.Host], agentID: t.Agent,
				task: t, specs: []*parsedSpec{spec}, needs: needsOf(spec, t)})
		}
	}
	return l
}

func (l *layout) addVolume(v *record.Volume) {
	at, j := slot{v.Job, v.Instance}, l.job(v.Job)
	r, isWanted := l.reservationOf(at), j != nil && v.IsAttached() && v.Orphaned == ""
	if r == nil || !isWanted {
		r = &resident{slot: at, agent: l.c.w.byHost[v.Host], agentID: v.Agent}
		l.residents = append(l.residents, r)
	}
	if isWanted {
		r.specs = []*parsedSpec{l.targetOf(j)}
		if d := l.deploy(j.Key, j.Stable); d != nil && l.rollout(j.Key) != nil {
			r.specs = append(r.specs, l.c.specOf(d))
		}
	}
	r.volumes, r.needs = append(r.volumes, v), r.needs.Plus(placement.ReservedWith(v))
}

func (l *layout) specOf(t *record.Task) *parsedSpec  { return l.c.specOf(l.deploy(t.Job, t.Deploy)) }
func (l *layout) targetOf(j *record.Job) *parsedSpec { return l.c.specOf(l.deploy(j.Key, j.Deploy)) }

// reservationOf returns the volumes that an instance uses, or nil.
func (l *layout) reservationOf(at slot) *resident {
	for _, r := range l.residents {
		if r.isReservation() && r.slot == at {
			return r
		}
	}
	return nil
}

func (r *resident) isReservation() bool { return r.volumes != nil && r.specs != nil }

func (r *resident) String() string {
	if r.volumes != nil {
		return fmt.Sprintf("volume %s of %s", r.volumes[0].Id, r.job)
	}
	return fmt.Sprintf("task %s of %s", r.task.Id, r.job)
}

// without returns the layout once some tasks have ended. Their volumes stay, but outside production only with their
// disk space.
func (l *layout) without(ends func(*record.Task) bool) *layout {
	rest := &layout{state: l.state, c: l.c}
	for _, r := range l.residents {
		switch {
		case r.task == nil || !ends(r.task):
			rest.residents = append(rest.residents, r)
		case r.volumes != nil:
			idle := *r
			idle.task = nil
			if !isProduction(r.job) {
				idle.needs, idle.hasYielded = placement.Amounts{}, true
			}
			rest.residents = append(rest.residents, &idle)
		}
	}
	return rest
}

// isQuarantined reports whether a job is quarantined, by itself or with the job whose task job it is.
func (s *state) isQuarantined(job string) bool {
	return s.quarantined[job] || s.quarantined[s.job(job).GetWorkflow()]
}

func isProduction(job string) bool { return strings.Contains(job, "/prod/") }

// needsOf returns the resources of a task and its executor. t may be nil.
func needsOf(spec *parsedSpec, t *record.Task) placement.Amounts {
	needs := placement.NeedsOf(spec.Spec)
	if t.GetSized() { // checkLaunchedSize compares it with the run
		needs = placement.AmountsOf(t.Requests())
	} else if spec.AutoMemory != nil && t != nil {
		needs.Memory = int64(t.Memory) * 1000
	}
	return needs.Plus(overhead)
}

func covers(free, needs placement.Amounts) bool {
	return needs.Above(free.Max(placement.Amounts{})) == placement.Amounts{}
}

// room is the unoccupied part of an agent.
type room struct {
	placement.Amounts
	ports, mounts int
}

func (l *layout) roomOn(at site) room {
	free := room{at.total, agentPorts, at.mounts}
	for _, r := range l.residents {
		if r.agent != at.agent {
			continue
		}
		if r.agentID == at.id {
			free.Amounts, free.ports = free.Minus(r.needs), free.ports-len(r.task.GetPorts())
		}
		for _, v := range r.volumes {
			if v.Mount != "" {
				free.mounts--
			} else if v.State != volumeLost {
				free.Disk -= v.Size
			}
		}
	}
	return free
}

// afterYield returns the layout once the idle reservations outside production have only their disk space.
func (l *layout) afterYield() *layout {
	rest := &layout{l.state, l.c, slices.Clone(l.residents)}
	for i, r := range rest.residents {
		if r.task == nil && !isProduction(r.job) {
			rest.residents[i] = new(*r)
			rest.residents[i].needs, rest.residents[i].hasYielded = placement.Amounts{}, true
		}
	}
	return rest
}

// mayPreempt reports whether a task of a job in a role may preempt one of another job.
func (l *layout) mayPreempt(job, role string, priority int32, victim *record.Task) bool {
	if l.specOf(victim).MesosRole != role {
		return false
	}
	j := l.job(victim.Job)
	outranks := !isProduction(j.Key) || victim.Priority < priority && !l.specOf(victim).IsStateful() &&
		api.JobKey(job).Team() == api.JobKey(j.Key).Team()
	return l.c.w.has(withPreemption) && isProduction(job) && job != j.Key && outranks &&
		(!isProduction(j.Key) || !victim.Ready || l.servedInstances(j) > l.targetOf(j).Keeps(int(j.Instances)))
}
