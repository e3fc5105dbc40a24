package aurora

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/migrate"
)

// setPlacement sets the constraints, limits and priority, and the policy for unreachable agents.
func (t *translator) setPlacement() {
	s, k := t.Spec, t.task
	for _, c := range k.Constraints {
		switch {
		case c.Constraint.Limit != nil:
			if s.Limits == nil {
				s.Limits = map[string]int{}
			}
			s.Limits[c.Name] = c.Constraint.Limit.Limit
		case c.Constraint.Value != nil:
			s.Constraints = append(s.Constraints,
				formatConstraint(c.Name, c.Constraint.Value.Values, c.Constraint.Value.Negated))
		}
		if v := c.Constraint.Value; c.Name == api.DedicatedAttribute && v != nil && v.Negated {
			t.AddNote(migrate.Decide, c.Name, "a negated constraint does not ask for dedicated agents, so the job "+
				"runs on none of them: set `dedicated: true` to run only on those that admit it")
		}
	}
	slices.Sort(s.Constraints) // Aurora's constraints are unordered
	s.Priority = min(max(k.Priority, -1000), 1000)
	if s.Priority != k.Priority {
		t.AddNote(migrate.Changed, "priority", "is from -1000 to 1000, and was %d", k.Priority)
	}
	t.reportTier()
	if p := k.Partition; p != nil {
		switch {
		case !p.Reschedule:
			s.Unreachable = &api.Unreachable{Never: true}
		case p.Delay > 0:
			s.Unreachable = &api.Unreachable{ReplaceAfter: api.Duration(p.Delay) * api.Duration(time.Second)}
		default:
			t.AddNote(migrate.Changed, "partition_policy",
				"tasks are replaced after the scheduler's delay, not at once: set unreachable.replace_after")
		}
	}
}

// formatConstraint returns a value constraint in Perigee's syntax.
func formatConstraint(name string, values []string, negated bool) string {
	operator, listOperator := "=", "in"
	if negated {
		operator, listOperator = "!=", "not in"
	}
	all := make([]string, len(values))
	for i, v := range values {
		all[i] = strconv.Quote(v)
	}
	slices.Sort(all)
	text := name + " " + listOperator + " (" + strings.Join(all, ", ") + ")"
	if len(all) == 1 {
		text = name + " " + operator + " " + all[0]
	}
	if c, err := constraint.Parse(text); err == nil {
		return c.String() // without unnecessary quotes
	}
	return text
}

// reportTier adds a note if preemption will differ: in Aurora it depends on a job's tier, in Perigee on its stage.
func (t *translator) reportTier() {
	stage := api.JobKey(t.Spec.Job).Stage()
	production := stage == "prod" || stage == "production"
	preferred := t.task.Tier == "preferred" || t.task.Tier == "" && t.task.Production
	switch {
	case t.task.Tier == "revocable":
		t.AddNote(migrate.Decide, "tier revocable",
			"the job used resources that others had left over; now it has its own: check its priority and quota")
	case preferred && !production:
		t.AddNote(migrate.Decide, "tier preferred", "jobs of production take the place of others, "+
			"and this one is not in production: name its stage prod, or add its stage to stages.production")
	case !preferred && production:
		t.AddNote(migrate.Changed, "tier preemptible",
			"the job is in production, so others outside production make room for it")
	}
}

// setAvailability sets how many instances keep serving when agents are drained.
func (t *translator) setAvailability() {
	p, s := t.task.Availability, t.Spec
	if p == nil {
		return
	}
	var minAvailable api.Portion
	switch {
	case p.Percentage != nil:
		minAvailable = api.Portion(strconv.FormatFloat(p.Percentage.Percentage, 'f', -1, 64) + "%")
	case p.Count != nil:
		minAvailable = api.Portion(strconv.Itoa(p.Count.Count))
	default:
		return
	}
	if n := t.Instances; n > 0 && minAvailable.Of(n) >= n {
		t.AddNote(migrate.Decide, "sla_policy",
			"%s of %d instances is all of them, so none could ever be replaced: it was left out", minAvailable, n)
		return
	}
	s.Availability = &api.Availability{Min: minAvailable}
}
