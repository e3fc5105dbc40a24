package serverset

import (
	"cmp"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/service"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// View is the part of the durable state that determines the announcements.
type View interface {
	Cluster() *record.Cluster
	Jobs(from string, yield func(*record.Job) bool)
	Job(key string) *record.Job
	service.Deploys
	// Reachable returns the tasks in a job's endpoints, and the tasks that only wait for requests to be able to reach
	// them, sorted by instance and id; during a blue-green switch, those of both sets. If more is true, further tasks
	// may become reachable without a notification.
	Reachable(*record.Job) (all []*record.Task, more bool)
}

// claim has the members of a job in one ServerSet.
type claim struct {
	loc     location
	members []member // sorted by instance and task
	waiting uint32   // a deploy that waits until the members are written; 0 if there is none
}

// planner determines what to announce for each job.
type planner struct {
	owner   func(servers string) string // returns the owner for members in an ensemble
	locator *locator
	specs   map[string]*announceSpec // by digest, since specs never change
}

// announceSpec has the settings for announcing a spec's instances.
type announceSpec struct {
	loc     location
	enabled bool  // instances are announced
	err     error // why they cannot be announced
	ports   []string
	primary string
	wait    bool // core waits for the announcement, even if it is impossible
}

// isUsable reports whether instances are announced, and can be. a may be nil.
func (a *announceSpec) isUsable() bool { return a != nil && a.enabled && a.err == nil }

// problem returns why instances cannot be announced, or nil. a may be nil.
func (a *announceSpec) problem() error {
	if a == nil {
		return nil
	}
	return a.err
}

// maxSpecs bounds the cache. When it is full, it is cleared.
const maxSpecs = 20_000

func (p *planner) spec(d *record.Deploy) *announceSpec {
	if d == nil {
		return nil
	}
	if a, known := p.specs[d.Digest]; known {
		return a
	}
	a := new(announceSpec)
	if s, err := api.ParseSpec(d.Spec); err == nil {
		a.loc, a.enabled, a.err = p.locator.locate(s)
		a.ports = s.Ports
		if s.Announce != nil {
			a.primary = s.Announce.Port
		}
		a.wait = s.IsAnnounced(p.locator.template != "")
	}
	if len(p.specs) >= maxSpecs {
		clear(p.specs)
	}
	p.specs[d.Digest] = a
	return a
}

// jobPlan has the announcements of a job.
type jobPlan struct {
	created    int64
	claims     []claim // one per location
	err        error   // why its current spec is not announced
	watchTasks bool    // its members may change without a notification
}

// plan returns the announcements of a job. before has the previous ones. While a deploy moves a job to another
// location, tasks of the old spec stay at the old one, so that a rollback finds them there. While a change
// in place waits for its announcement, tasks are at both locations, and either makes a new one ready. A
// blue-green switch replaces the members of one location at once, and leaves those at another until it is confirmed.
func (p *planner) plan(v View, name string, before []claim) (j jobPlan) {
	r := v.Job(name)
	if r == nil {
		return j
	}
	j.created = r.CreatedAt
	current, stable := v.Deploy(name, r.Deploy), v.Deploy(name, r.Stable)
	cur, prev := p.spec(current), p.spec(stable)
	if cur == nil {
		return j
	}
	j.err = cur.err
	isAnyEnabled, anyVersionWaits := p.surveyVersions(v, r, cur, prev)
	if !isAnyEnabled && len(before) == 0 {
		return j // the common case: keep it fast
	}
	isWaiting := cur.wait && current.IsInPlace() && r.Deploy != r.Stable
	if cur.isUsable() {
		j.claims = []claim{{loc: cur.loc}} // the set exists even without instances
		if isWaiting || r.Switching == r.Deploy {
			j.claims[0].waiting = r.Deploy
		}
	}
	isMoving := isWaiting && prev.isUsable() && stable.TaskGeneration() == current.TaskGeneration() &&
		(!cur.isUsable() || cur.loc != prev.loc)
	known := knownMembers{before: before}
	add := func(t *record.Task, a *announceSpec) {
		m, ok := known.find(t, a)
		if !ok {
			m = newMember(p.owner(a.loc.servers), t, a.ports, a.primary)
			m.task, m.spec = t, a
		}
		j.watchTasks = j.watchTasks || t.Proven // it may fail its readiness check without an event
		c := claimOf(&j.claims, a.loc)
		c.members = append(c.members, m)
	}
	tasks, more := v.Reachable(r)
	j.watchTasks = more && anyVersionWaits
	for _, t := range tasks {
		if len(t.Ports) == 0 {
			continue
		}
		routing := service.RoutingDeploy(v, r, t.Deploy)
		a := p.spec(routing)
		if isMoving && routing == current {
			add(t, prev)
		}
		if !a.isUsable() {
			continue
		}
		isSwitchedAway := r.Switching != 0 && !r.GetsTraffic(t)
		if isReplaced := isSwitchedAway && cur.isUsable() && a.loc == cur.loc; !isReplaced {
			add(t, a)
		}
	}
	return j
}

// surveyVersions reports whether any version that a job may run is announced, and whether core waits for that. Besides
// its current and stable specs, those are the later ones that a rollback has yet to replace. stable may be nil.
func (p *planner) surveyVersions(v View, r *record.Job, current, stable *announceSpec) (isEnabled, waits bool) {
	add := func(a *announceSpec) {
		isEnabled = isEnabled || a != nil && a.enabled
		waits = waits || a != nil && a.wait
	}
	add(current)
	add(stable)
	if r.LastDeploy > r.Stable {
		v.Deploys(r.Key, func(d *record.Deploy) bool {
			if d.Number > r.Stable {
				add(p.spec(d))
			}
			return true
		})
	}
	return isEnabled, waits
}

// knownMembers finds members from the previous plan. It relies on the order of tasks, which only changes
// by added and removed tasks.
type knownMembers struct {
	before []claim
	next   []int // by claim
}

func (k *knownMembers) find(t *record.Task, a *announceSpec) (member, bool) {
	if k.next == nil {
		k.next = make([]int, len(k.before))
	}
	for i, c := range k.before {
		if c.loc != a.loc {
			continue
		}
		for ; k.next[i] < len(c.members); k.next[i]++ {
			m := c.members[k.next[i]]
			if m.task == t && m.spec == a {
				return m, true
			}
			if cmp.Or(cmp.Compare(m.task.Instance, t.Instance), cmp.Compare(m.task.Id, t.Id)) >= 0 {
				break
			}
		}
	}
	return member{}, false
}

// claimOf returns the claim for a location, and appends one if there is none.
func claimOf(claims *[]claim, loc location) *claim {
	for i := range *claims {
		if (*claims)[i].loc == loc {
			return &(*claims)[i]
		}
	}
	*claims = append(*claims, claim{loc: loc})
	return &(*claims)[len(*claims)-1]
}

// sameClaims reports whether a job's announcements are unchanged.
func sameClaims(a, b []claim) bool {
	return slices.EqualFunc(a, b, func(a, b claim) bool {
		return a.loc == b.loc && a.waiting == b.waiting && sameMembers(a.members, b.members)
	})
}

// teamOf returns the team of a job.
func teamOf(job string) string {
	team := api.JobKey(job).Team()
	return team
}
