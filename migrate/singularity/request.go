package singularity

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// The types of requests.
const (
	TypeService   = "SERVICE"
	TypeWorker    = "WORKER"
	TypeScheduled = "SCHEDULED"
	TypeOnDemand  = "ON_DEMAND"
	TypeRunOnce   = "RUN_ONCE"
)

// Kinds maps request types to job kinds.
var Kinds = map[string]api.Kind{
	TypeService:   api.KindService,
	TypeWorker:    api.KindService,
	TypeScheduled: api.KindCron,
	TypeOnDemand:  api.KindBatch,
	TypeRunOnce:   api.KindBatch,
}

// RackAttribute is the attribute of agents that names their rack, by Singularity's default.
const RackAttribute = "rackid"

// Request is Singularity's SingularityRequest. Fields that begin with Old have the names from before version 1.5.
type Request struct {
	Document `json:"-"`

	ID               string   `json:"id"`
	Type             string   `json:"requestType"`
	Daemon           *bool    `json:"daemon,omitempty"`
	Owners           []string `json:"owners,omitempty"`
	Instances        *int     `json:"instances,omitempty"`
	MaxScale         int      `json:"maxScale,omitempty"`
	BounceAfterScale bool     `json:"bounceAfterScale,omitempty"`
	LoadBalanced     *bool    `json:"loadBalanced,omitempty"`
	SkipHealth       bool     `json:"skipHealthchecks,omitempty"`
	Priority         *float64 `json:"taskPriorityLevel,omitempty"`
	RestartDelay     int64    `json:"waitAtLeastMillisAfterTaskFinishesForReschedule,omitempty"`

	Schedule         string `json:"schedule,omitempty"`
	QuartzSchedule   string `json:"quartzSchedule,omitempty"`
	ScheduleType     string `json:"scheduleType,omitempty"`
	ScheduleTimeZone string `json:"scheduleTimeZone,omitempty"`
	Retries          int    `json:"numRetriesOnFailure,omitempty"`
	TimeLimit        int64  `json:"taskExecutionTimeLimitMillis,omitempty"`

	RackSensitive      bool                      `json:"rackSensitive,omitempty"`
	Racks              []string                  `json:"rackAffinity,omitempty"`
	Placement          string                    `json:"agentPlacement,omitempty"`
	OldPlacement       string                    `json:"slavePlacement,omitempty"`
	RequiredAttributes map[string]string         `json:"requiredAgentAttributes,omitempty"`
	OldRequired        map[string]string         `json:"requiredSlaveAttributes,omitempty"`
	Minimums           map[string]map[string]int `json:"agentAttributeMinimums,omitempty"`
	OldMinimums        map[string]map[string]int `json:"slaveAttributeMinimums,omitempty"`
	RequiredRole       string                    `json:"requiredRole,omitempty"`
}

// ParseRequest decodes a request. Like Singularity, it fills in the type, and both names of renamed fields.
func ParseRequest(object []byte) (r *Request, err error) {
	r = new(Request)
	r.Document, err = Decode(object, RequestSchema, r)
	if err != nil {
		return nil, err
	}
	if JobName(r.ID) == "" {
		return nil, invalidf("id is missing: it names the request")
	}
	r.Type = cmp.Or(r.Type, r.impliedType())
	r.Fields["requestType"] = r.Type
	for name, old := range map[string]string{
		"agentPlacement": "slavePlacement", "requiredAgentAttributes": "requiredSlaveAttributes",
		"agentAttributeMinimums": "slaveAttributeMinimums", "allowedAgentAttributes": "allowedSlaveAttributes",
	} {
		if !IsZero(r.Fields[name]) {
			r.Fields[old] = r.Fields[name]
		} else if !IsZero(r.Fields[old]) {
			r.Fields[name] = r.Fields[old]
		}
	}
	return r, nil
}

func (r *Request) impliedType() string {
	switch {
	case r.Schedule != "":
		return TypeScheduled
	case isFalse(r.Daemon):
		return TypeOnDemand
	case isTrue(r.LoadBalanced):
		return TypeService
	}
	return TypeWorker
}

func isTrue(b *bool) bool  { return b != nil && *b }
func isFalse(b *bool) bool { return b != nil && !*b }

func (r *Request) placement() string { return cmp.Or(r.Placement, r.OldPlacement) }

// IsPerAgent reports whether the request is a service with an instance on each agent.
func (r *Request) IsPerAgent() bool {
	return Kinds[r.Type] == api.KindService && strings.HasPrefix(r.placement(), "SPREAD_ALL_")
}

func (r *Request) instances() int { return *cmp.Or(r.Instances, new(1)) }

// Apply sets the spec fields that come from a request, and adds notes about values that it changes or cannot translate.
// The other fields come from a deploy.
func (r *Request) Apply(j *migrate.Job) error {
	s := j.Spec
	kind, known := Kinds[r.Type]
	switch {
	case !known:
		return invalidf("requestType must be SERVICE, WORKER, SCHEDULED, ON_DEMAND or RUN_ONCE, not %q", r.Type)
	case s.Kind != "" && s.Kind != kind:
		return invalidf("%s is a %s job and cannot become %s: delete the request first", r.ID, s.Kind, r.Type)
	}
	s.Kind, s.Labels = kind, maps.Clone(s.Labels)
	s.Owners = slices.DeleteFunc(slices.Clone(r.Owners), func(owner string) bool { return owner == "" })
	migrate.Put(&s.Labels, RequestLabel, r.ID)
	migrate.Put(&s.Labels, TypeLabel, r.Type)
	s.Priority, s.Restart, s.Schedule = r.priority(), nil, nil
	if r.RestartDelay > 0 {
		s.Restart = &api.Restart{Min: millis(max(r.RestartDelay, minMillis))}
	}
	r.setConstraints(s)
	r.setRole(j)
	r.setPlacement(j)
	if kind == api.KindService {
		r.setInstances(j)
	} else {
		r.setRuns(j)
	}
	if kind != api.KindCron {
		r.ignore(j, "schedule quartzSchedule scheduleType scheduleTimeZone", "the request is not SCHEDULED")
		return nil
	}
	text, err := r.cronExpr(j)
	// Singularity stores the next run as a pending task, and launches it however late it is. Further times are lost.
	s.Schedule = &api.Schedule{
		Cron: text, Zone: r.ScheduleTimeZone, Overlap: api.OverlapQueue, MaxRuns: 1, Missed: api.MissedOnce,
	}
	return err
}

// priority is relative to Singularity's default level, because jobs without one have priority 0.
func (r *Request) priority() int {
	if r.Priority == nil {
		return 0
	}
	base := cmp.Or(map[string]float64{TypeService: 0.7, TypeWorker: 0.5}[r.Type], 0.3)
	return int(math.Round((*r.Priority - base) * 100))
}

func (r *Request) setConstraints(s *api.Spec) {
	s.Constraints = nil
	required := firstNonEmpty(r.RequiredAttributes, r.OldRequired)
	// Always in the same order, or each change would replace tasks.
	for _, name := range slices.Sorted(maps.Keys(required)) {
		s.Constraints = append(s.Constraints, name+" = "+strconv.Quote(required[name]))
	}
	var racks []string
	for _, rack := range r.Racks {
		racks = append(racks, strconv.Quote(rack))
	}
	if len(racks) > 0 {
		s.Constraints = append(s.Constraints, RackAttribute+" in ("+strings.Join(racks, ", ")+")")
	}
}

func (r *Request) setRole(j *migrate.Job) {
	j.Spec.MesosRole = ""
	if r.RequiredRole != "" && r.RequiredRole != migrate.Unreserved {
		j.RequireRole("requiredRole", r.RequiredRole)
	}
}

func (r *Request) setPlacement(j *migrate.Job) {
	s, at := j.Spec, "agentPlacement"
	if r.Placement == "" {
		at = "slavePlacement"
	}
	checkEnum(j, at, r.placement(), "GREEDY", "OPTIMISTIC", "SEPARATE", "SEPARATE_BY_DEPLOY", "SEPARATE_BY_REQUEST",
		"SPREAD_ALL_AGENTS", "SPREAD_ALL_SLAVES")
	s.Limits, s.PerAgent = nil, r.IsPerAgent()
	switch p := r.placement(); {
	case p == "OPTIMISTIC":
		j.AddNote(migrate.Changed, at, "tasks may share an agent: `spread: host` in a job file spreads them evenly")
	case p != "" && p != "GREEDY" && !s.PerAgent:
		s.Limits = map[string]int{"host": 1}
	}
}

const spreadFields = "rackSensitive agentAttributeMinimums slaveAttributeMinimums"

func (r *Request) setInstances(j *migrate.Job) {
	s := j.Spec
	r.ignore(j, "numRetriesOnFailure taskExecutionTimeLimitMillis", "a service has no runs")
	s.Instances, s.Spread, s.MinShare = nil, "", nil
	if s.PerAgent {
		r.ignore(j, "instances "+spreadFields, "each matching agent has one instance")
		return
	}
	s.Instances = new(r.instances())
	if r.RackSensitive {
		s.Spread = RackAttribute
	}
	for name, shares := range firstNonEmpty(r.Minimums, r.OldMinimums) {
		for value, percent := range shares {
			if percent != 0 {
				migrate.Put(&s.MinShare, name+" = "+strconv.Quote(value), portion(percent)+"%")
			}
		}
	}
}

func (r *Request) setRuns(j *migrate.Job) {
	s := j.Spec
	r.ignore(j, spreadFields, "runs are placed one by one")
	s.Retries, s.Timeout, s.MaxRunning = r.Retries, millis(r.TimeLimit), 0
	if r.Type == TypeOnDemand && r.Instances != nil {
		s.MaxRunning = *r.Instances
		j.AddNote(migrate.Changed, "instances", "`max_running`: further runs wait, where Singularity rejects them")
	} else if r.instances() > 1 {
		r.ignore(j, "instances", "each run has one task")
	}
}

// firstNonEmpty returns a if it has entries, and else b.
func firstNonEmpty[V any](a, b map[string]V) map[string]V {
	if len(a) > 0 {
		return a
	}
	return b
}
