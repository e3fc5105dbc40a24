package sim

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Values of Aurora's attribute: one for the users' team, and one for a team without jobs.
const (
	auroraOwn   = "team/db"
	auroraOther = "other/ml"
)

// auroraValue returns the value of Aurora's attribute on agent i, or "".
func (w *world) auroraValue(i int) string {
	switch n := w.opts.Seed + uint64(i); {
	case !w.has(withDedications):
		return ""
	case n%5 == 0:
		return auroraOwn
	case n%10 == 7:
		return auroraOther
	}
	return ""
}

// askForDedicated makes a job ask for dedicated agents. The trait "constraints" asks for racks and zones.
func askForDedicated(w *world, s *api.Spec) {
	if w.chance(3) {
		s.Constraints = []string{pick(w, "dedicated = "+auroraOwn, "host = host-a00")}
		return
	}
	s.Dedicated = true
}

// actOnDedications dedicates a host or an attribute, ends a dedication, or moves a service off dedicated agents.
func (u *users) actOnDedications() {
	w, a := u.w, u.agentWithInstance()
	selector := pick(w, a.host, a.host, "rack="+a.rack, "zone="+a.zone, "dedicated="+pick(w, auroraOwn, auroraOther))
	switch w.rng.IntN(3) {
	case 0:
		jobs := pick(w, []string{"team/*/*"}, []string{"team/prod/*"}, []string{"other/*/*"},
			[]string{u.anyJob(), "team/devel/*"})
		u.submitAudited(core.DedicateAgents{Selectors: []string{selector}, Jobs: jobs})
	case 1:
		if all := recordsOf[*record.Dedication](w.journal.state); len(all) > 0 && !w.chance(4) {
			selector = pick(w, all...).Selector
		}
		u.submitAudited(core.UndedicateAgents{Selectors: []string{selector}})
	default:
		u.submit(core.Rebalance{Jobs: []string{u.anyService()}})
	}
}

// moveIntruders rebalances a service that has an instance on an agent that was dedicated after its launch.
func (u *users) moveIntruders() {
	if !u.w.has(withDedications) {
		return
	}
	for _, r := range u.w.checks.layoutOf(u.w.journal.state).residents {
		isMovable := r.volumes == nil && r.task.Run == "" && r.task.Pin == "" && !r.task.Replace
		if isMovable && u.w.journal.dedicationsOf(r.agent, nil).obstacle(r.job, r.specs[0]) != "" {
			u.submit(core.Rebalance{Jobs: []string{r.job}})
			return
		}
	}
}

// dedicatedTo has the patterns of the jobs that an agent admits, by the attribute that is dedicated. It is empty for an
// open agent. It follows the operators' manual, and shares no code with package dedication.
type dedicatedTo map[string][]string

// dedicationsOf returns the dedications of an agent according to the records. Those in instead take precedence.
func (s *state) dedicationsOf(a *agent, instead map[string]core.Record) dedicatedTo {
	stored := func(selector string) *record.Dedication {
		m, isReplaced := instead[record.DedicationKey(selector)]
		if !isReplaced {
			m = s.decoded[record.DedicationKey(selector)]
		}
		d, _ := m.(*record.Dedication)
		return d
	}
	if !a.w.has(withDedications) {
		return nil
	}
	if d := stored(a.host); d != nil {
		return dedicatedTo{"host": d.Jobs}
	}
	all := dedicatedTo{}
	for _, attribute := range []string{"rack", "zone", "dedicated"} {
		d := stored(attribute + "=" + a.value(attribute))
		switch {
		case len(d.GetJobs()) > 0:
			all[attribute] = d.Jobs
		case d == nil && attribute == "dedicated" && a.aurora != "":
			team, _, _ := strings.Cut(a.aurora, "/")
			all[attribute] = []string{team + "/*/*"}
		}
	}
	return all
}

// obstacle returns why the dedications keep a spec of a job off their agent, or "".
func (all dedicatedTo) obstacle(job string, spec *parsedSpec) string {
	if len(all) == 0 && spec.Dedicated {
		return "it is not dedicated"
	}
	owner, _, _ := strings.Cut(job, "--") // of a task job
	for _, patterns := range all {
		if !slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, owner) }) {
			return "it is dedicated to other jobs"
		}
	}
	selectsOne := slices.ContainsFunc(spec.Constraints, func(condition string) bool {
		attribute, _, _ := strings.Cut(condition, " = ")
		return all[attribute] != nil || attribute == "host" || attribute == "dedicated"
	})
	asks := spec.Dedicated || spec.PerAgent || selectsOne
	if len(all) > 0 && !asks {
		return "it is dedicated, and the job does not ask for that"
	}
	return ""
}

// dedicationObstacle checks the dedications of an agent, which do not bind a task on its volumes.
func (f fit) dedicationObstacle(at site) string {
	obstacle := f.dedicationsOf(at.agent, nil).obstacle(f.slot.job, f.spec)
	if obstacle == "" || isOneOff(f.slot.job) {
		return ""
	}
	wasOpen := f.earlier != nil && f.dedicationsOf(at.agent, f.earlier).obstacle(f.slot.job, f.spec) == ""
	hasVolume := slices.ContainsFunc(f.ownVolumes(), func(v *record.Volume) bool { return v.Host == at.host })
	if wasOpen || hasVolume {
		return ""
	}
	return obstacle
}

// checkDedications checks that the records follow the operators' requests of a step.
func (d *decision) checkDedications() {
	requested := map[string][]string{} // jobs by selector
	for _, e := range d.Events {
		r := d.c.w.users.byName[e.Actor]
		if e.Type != "audit.write" || r == nil {
			continue
		}
		switch op := r.Op.(type) {
		case core.DedicateAgents:
			d.c.w.cover("agents dedicated")
			requested[op.Selectors[0]] = op.Jobs
		case core.UndedicateAgents:
			d.c.w.cover("agents undedicated")
			requested[op.Selectors[0]] = nil
		}
	}
	for selector, jobs := range requested {
		clear(d.waiters) // they have waited for other agents
		stored, _ := d.decoded[record.DedicationKey(selector)].(*record.Dedication)
		if !slices.Equal(stored.GetJobs(), jobs) {
			d.c.fail("a dedication is as requested: %s is for %q, not %q", selector, stored.GetJobs(), jobs)
		}
	}
	for _, t := range d.launched {
		d.coverDedicatedLaunch(t)
	}
}

func (d *decision) coverDedicatedLaunch(t *record.Task) {
	w := d.c.w
	all := d.dedicationsOf(w.byHost[t.Host], nil)
	if len(all) == 0 || isOneOff(t.Job) {
		return
	}
	if all.obstacle(t.Job, d.layout().specOf(t)) == "" {
		w.cover("task on a dedicated agent")
	} else {
		w.cover("intruder restarts on its volume")
	}
}
