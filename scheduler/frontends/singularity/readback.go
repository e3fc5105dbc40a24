package singularity

import (
	"cmp"
	"maps"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	migrate "github.com/perigee-sched/perigee/migrate/singularity"
)

// toRequest returns a job's request as it was sent, or else its main fields.
func toRequest(j *api.Job) *migrate.Request {
	derived := deriveRequest(j.Spec)
	derived.Fields = toObject(derived)
	fields := requestShelf.load(j.Spec, derived)
	if fields == nil {
		fields = derived.Fields
	}
	fields["id"], fields["owners"] = derived.ID, j.Spec.Owners
	if j.Spec.Kind == api.KindService {
		fields["instances"] = j.Instances
	}
	r, _ := migrate.ParseRequest(toJSON(fields)) // nil if somebody has edited the labels
	return cmp.Or(r, derived)
}

// storedFields leaves out those that change without replacing tasks, which labels do not.
func storedFields(r *migrate.Request) object {
	fields := maps.Clone(r.Fields)
	delete(fields, "owners")
	if migrate.Kinds[r.Type] == api.KindService {
		delete(fields, "instances")
	}
	return fields
}

func (c *call) storeRequest(s *api.Spec, r *migrate.Request) {
	if !requestShelf.store(s, storedFields(r), deriveRequest(s)) {
		c.warn("request", tooLarge)
	}
}

// isEquivalent reports whether requests differ only in ways that are no reason to replace tasks.
func isEquivalent(a, b *migrate.Request) bool {
	x, y := storedFields(a), storedFields(b)
	isZero := func(_ string, value any) bool { return migrate.IsZero(value) }
	maps.DeleteFunc(x, isZero)
	maps.DeleteFunc(y, isZero)
	return reflect.DeepEqual(x, y)
}

// deriveRequest converts a spec to a request, without owners and the instances of a service.
func deriveRequest(s *api.Spec) *migrate.Request {
	r := &migrate.Request{
		ID:            s.Labels[migrate.RequestLabel],
		Type:          s.Labels[migrate.TypeLabel],
		Retries:       s.Retries,
		RequiredRole:  s.MesosRole,
		RackSensitive: s.Spread != "",
		TimeLimit:     time.Duration(s.Timeout).Milliseconds(),
	}
	if s.Limits["host"] == 1 {
		r.Placement, r.OldPlacement = "SEPARATE", "SEPARATE"
	}
	for _, constraint := range s.Constraints {
		name, text, ok := strings.Cut(constraint, " = ")
		if wanted, err := strconv.Unquote(text); ok && err == nil {
			if r.RequiredAttributes == nil {
				r.RequiredAttributes = map[string]string{}
				r.OldRequired = r.RequiredAttributes
			}
			r.RequiredAttributes[name] = wanted
		}
	}
	if r.Type == "" { // the job was not created through this API
		r.Type = map[api.Kind]string{
			api.KindService: migrate.TypeService,
			api.KindCron:    migrate.TypeScheduled,
			api.KindBatch:   migrate.TypeOnDemand,
		}[s.Kind]
	}
	if s.PerAgent {
		r.Placement, r.OldPlacement = "SPREAD_ALL_AGENTS", "SPREAD_ALL_AGENTS"
	}
	if s.MaxRunning > 0 {
		r.Instances = new(s.MaxRunning)
	}
	if s.Schedule != nil {
		r.Schedule, r.ScheduleType, r.ScheduleTimeZone = s.Schedule.Cron, "CRON", cmp.Or(s.Schedule.Zone, "UTC")
	}
	return r
}
