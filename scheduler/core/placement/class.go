package placement

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Class holds the placement requirements of interchangeable tasks: those of one deploy and size.
type Class struct {
	// Job and Deploy identify the class.
	Job    string
	Deploy uint32
	// Launched yields the launched tasks of the service, and whether each one will stay after the changes in progress.
	// It is nil if none are known.
	Launched iter.Seq2[*record.Task, bool]
	// Budget is that of the job's team, nil if it has none.
	Budget *Budget
	// Team and Production determine which tasks may preempt which.
	Team       string
	Production bool
	// StopTime is how long a task may take to end after its KILL, in ms.
	StopTime int64
	// Wanted returns how many instances the service should have.
	Wanted func() int
	// Surge, if not nil, returns how much a run may take beyond its team's quota.
	Surge func() Charge
	// IsMountTaken reports whether a mount disk belongs to a volume. Only classes with volumes need it.
	IsMountTaken func(host, root string) bool
	// RoleObstacle is the result of RolePolicy.Obstacle.
	RoleObstacle string

	role           string   // "" for the scheduler's own
	wantsDedicated bool     // see api.Spec.Dedicated
	selecting      []string // see selectingAttributes
	isChoosy       bool     // agents that are not set aside may not suit it

	*family
	siblings     *Siblings
	requests     Amounts      // by each task
	maxRequests  Amounts      // see api.Spec.LargestNeeds
	need         Amounts      // including the executor's
	volumes      *volumeNeeds // nil without persistent volumes
	binding      *binding     // nil unless boundTo has made it
	drain        int64        // stop.drain, in ms
	priority     int32        // of the task that is being placed or explained
	ports        int
	fixedPorts   []fixedPort
	checkedPorts []uint32 // see checkedPortsOf
	runtime      Runtime
	downloads    []string // see downloadsOf
	isService    bool     // services prefer hosts without other instances
	isPerAgent   bool
	spread       []string // attributes to spread tasks over
	levels       []string // spread without the host
	levelsKey    string   // key of their grouping
	spreadsHosts bool     // the last attribute of spread is the host
	isSlow       bool     // see Requirements.isSlow
	limits       []limit
	shares       shares
	instances    int // according to the spec
	near, apart  []relation
	vicinity     *vicinity // last result of Placer.vicinityOf
	repelled     bool      // other jobs are apart from this one, as of the last resolveAffinity
	rules        []*rule   // those that apply to the spec
	leavesRegion bool      // may leave the masters' region
	attributes   []string  // attributes that limits, spread, shares, near and apart use, except for host
	queued       int       // tasks in the queue
	patientUntil int64     // see Placer.LimitPatience
	awaitsSince  int64     // when it began to wait for a better agent; see Placer.awaitAny
	awaitsUntil  int64     // when that wait is in vain
	firstLane    *lane     // its oldest lane, unless that is empty
	holders      int       // live tasks, if it is one of the family's sizes
	isListed     bool      // it is in blockedSizes
	blocked      bool      // its queued tasks fit on none of the held offers
	reuses       bool      // its executors run one task after the other
	startsLater  bool      // blocked only because agents are busy starting executors

	preemptOffset int // how many candidates its earlier searches for victims have tried without success
}

// family is the state shared by the classes of one deploy. There are several if its tasks differ in size: an executor
// runs tasks of different sizes, since its container grows with them.
type family struct {
	waiting   int             // tasks in the queue
	running   int             // launched tasks
	starting  int             // executors that have not registered
	lingering []*idleExecutor // executors that wait for another task, oldest first
	timings   timings         // of the runs

	sizes        map[Amounts]*Class // by their requests; see AcquireSize
	blockedSizes []*Class           // the classes that may be blocked

	constraints, prefers conditions
	verdicts             []int8 // results of meets by set of attributes: 0 unknown, 1 met, -1 not met
	minPenalty           int64  // lowest penalty among the first examples, see Placer.minPenalty
	examples             int
	mutualUntil          int64 // see findMutual; Unix ms
}

// limit is the maximum number of tasks with the same value of an attribute.
type limit struct {
	attribute string
	maxTasks  int
	port      uint32 // the checked port that implies the limit, or 0
}

// NewClass returns the class of a deploy. Each of its tasks needs
// overhead in addition. Limits and spreading count its siblings.
func NewClass(req *Requirements, runtime Runtime, deploy uint32, overhead Amounts, siblings *Siblings) *Class {
	spec := req.spec
	cl := &Class{Job: spec.Job, Deploy: deploy, siblings: siblings,
		family:   &family{constraints: req.constraints, prefers: req.prefers},
		requests: NeedsOf(spec), need: NeedsOf(spec).Plus(overhead), maxRequests: AmountsOf(spec.LargestNeeds()),
		ports: len(spec.Ports), isService: spec.Kind == api.KindService, runtime: runtime, downloads: req.downloads,
		spread: spec.SpreadOver(), fixedPorts: fixedPortsOf(spec), shares: req.shares, isSlow: req.isSlow()}
	cl.setVolumes(spec)
	cl.isPerAgent = spec.PerAgent
	cl.role, cl.wantsDedicated = spec.MesosRole, spec.Dedicated
	cl.isChoosy = cl.role != "" || cl.wantsDedicated
	cl.selecting = selectingAttributes(cl.constraints.all)
	cl.timings.timeout = spec.Timeout.Millis()
	if spec.Stop != nil {
		drain, _ := spec.Drains() // a victim has no optional one
		cl.drain = drain.Millis()
	}
	cl.reuses = canShareContainer(spec, runtime)
	for attribute, maximum := range spec.Limits {
		if constraint.IsHost(attribute) {
			attribute = constraint.Host
		}
		cl.limits = append(cl.limits, limit{attribute: attribute, maxTasks: maximum})
	}
	cl.checkedPorts = checkedPortsOf(spec)
	if len(cl.checkedPorts) > 0 && !spec.PerAgent {
		cl.limits = slices.DeleteFunc(cl.limits, func(l limit) bool { return l.attribute == constraint.Host })
		cl.limits = append(cl.limits, limit{attribute: constraint.Host, maxTasks: 1, port: cl.checkedPorts[0]})
	}
	slices.SortFunc(cl.limits, func(a, b limit) int { return cmp.Compare(a.attribute, b.attribute) })
	for _, l := range cl.limits {
		cl.trackAttribute(l.attribute)
	}
	for _, attribute := range slices.Concat(cl.spread, req.templateAttributes) {
		cl.trackAttribute(attribute)
	}
	cl.levels = cl.spread
	if n := len(cl.spread); n > 0 && cl.spread[n-1] == constraint.Host {
		cl.levels, cl.spreadsHosts = cl.spread[:n-1], true
	}
	for _, con := range cl.shares.all {
		cl.trackAttribute(con.Name())
	}
	siblings.job = spec.Job
	cl.near, cl.apart = relations(spec.Near), relations(spec.Apart)
	for _, r := range slices.Concat(cl.near, cl.apart) {
		cl.trackAttribute(r.attribute)
	}
	if spec.Instances != nil || spec.Autoscale != nil {
		cl.instances = spec.InitialInstances()
	}
	cl.levelsKey = strings.Join(cl.levels, ",")
	cl.leavesRegion = cl.choosesRegion()
	for i := range rules {
		if rules[i].applies(cl) {
			cl.rules = append(cl.rules, &rules[i])
		}
	}
	return cl
}

// Requests returns the resources that a task requests, without its executor's.
func (cl *Class) Requests() Amounts { return cl.requests }

// trackAttribute stores the value of an attribute with each placed task, see Place.On.
func (cl *Class) trackAttribute(attribute string) {
	if !constraint.IsHost(attribute) && !slices.Contains(cl.attributes, attribute) {
		cl.attributes = append(cl.attributes, attribute)
	}
}

// IsRebalanced reports whether the class is a service whose instances should move when too many are
// in one place.
func (cl *Class) IsRebalanced() bool { return len(cl.spread) > 0 || len(cl.shares.all) > 0 }

// hasPreference reports whether the spec prefers some agents for the next task.
func (cl *Class) hasPreference() bool {
	return cl.IsRebalanced() || len(cl.near) > 0 || len(cl.prefers.all) > 0
}

// ReusesExecutors reports whether an executor may run several of its tasks, one after the other.
func (cl *Class) ReusesExecutors() bool { return cl.reuses }

// HasLimits reports whether the spec limits how many tasks run in one place, with limits or a fixed port.
func (cl *Class) HasLimits() bool { return len(cl.limits)+len(cl.fixedPorts) > 0 }

// Siblings are the live, launched tasks of one job. Limits and spreading count them
// together.
type Siblings struct {
	hosts     map[string]int
	domains   domainCounts
	kept      []*keptPlace
	keptPorts []portClaim
	reserved  []*ReservedInstance
	layout    *layout // of a service, as of an earlier pass

	maxRunning int // see Placer.SetMaxRunning
	cappedAt   int64

	job           string
	live          int              // launched tasks
	placed        int              // reservations, and tasks without one
	affinities    []*affinityIndex // indexes that count these tasks
	repelledBy    []*affinityIndex // indexes of the tasks that repel them
	affinityEpoch int              // Placer.affinityEpoch when these were found
	checked       int              // how many of Placer.affinityList were checked
}

// NewSiblings returns an empty set.
func NewSiblings() *Siblings {
	return &Siblings{hosts: map[string]int{}}
}

// Len returns the number of tasks.
func (s *Siblings) Len() int { return s.live }

// domainCounts counts tasks by the attributes that limits have asked for. It is derived from the hosts, since tasks
// that are older than a limit have not recorded its attribute.
type domainCounts struct {
	by      map[string]map[string]int // attribute and value
	placer  *Placer
	version uint32 // Placer.versions for which it is valid
}

// count adds n to the count of the places where a task runs.
func (s *Siblings) count(t *record.Task, n int) {
	addCount(s.hosts, t.Host, n)
	for attribute, counts := range s.domains.by {
		value, ok := t.PlacedOn[attribute]
		if !ok {
			value, ok = s.domains.placer.valueOnHost(t.Host, attribute)
		}
		if ok {
			addCount(counts, value, n)
		}
	}
}

// countsBy returns the number of tasks for each value of an attribute.
func (s *Siblings) countsBy(p *Placer, attribute string) map[string]int {
	if attribute == constraint.Host {
		return s.hosts
	}
	if s.domains.placer == nil || s.domains.version != p.versions {
		s.domains = domainCounts{map[string]map[string]int{}, p, p.versions}
	}
	counts := s.domains.by[attribute]
	if counts == nil {
		counts = map[string]int{}
		for host, n := range s.hosts {
			if value, ok := p.valueOnHost(host, attribute); ok {
				counts[value] += n
			}
		}
		s.domains.by[attribute] = counts
		p.Visits += len(s.hosts)
	}
	return counts
}

func addCount(counts map[string]int, key string, n int) {
	counts[key] += n
	if n < 0 && counts[key] == 0 {
		delete(counts, key)
	}
}

// Running returns the number of launched tasks of the deploy.
func (cl *Class) Running() int { return cl.running }
