package marathon

import (
	"cmp"
	"math"
	"strconv"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

const maxGrace = time.Hour

// setGrace keeps the longest grace period, since the containers of a pod share one.
func (b *builder) setGrace(seconds value) {
	if !seconds.isSet() {
		return
	}
	if seconds.number(0) > maxGrace.Seconds() {
		b.note(migrate.Decide, seconds, "**a task is killed after an hour**, the longest `stop.grace`: check that it "+
			"has saved its work by then")
	}
	b.Spec.Stop = cmp.Or(b.Spec.Stop, &api.Stop{})
	if grace := b.seconds(seconds, 0, maxGrace); b.Spec.Stop.Grace == nil || grace > *b.Spec.Stop.Grace {
		b.Spec.Stop.Grace = &grace
	}
}

func (b *builder) setBackoff(first, factor, limit value) {
	if !first.or(factor).or(limit).isSet() {
		return // Perigee has the same first and longest delay
	}
	r := &api.Restart{Max: b.seconds(limit, 300, 7*day)}
	r.Min = min(b.seconds(first, 1, day), r.Max)
	if factor.number(0) == 1 {
		r.Max = r.Min
	}
	b.Spec.Restart = r
}

// setUpgrade follows Marathon's TaskReplaceActor.computeRestartStrategy, which allows one more task if neither
// capacity leaves room.
func (b *builder) setUpgrade(strategy value) {
	healthy := b.clamp(strategy.get("minimumHealthCapacity"), 1, 0, 1)
	over := b.clamp(strategy.get("maximumOverCapacity"), 1, 0, 1)
	u := &api.Update{Batch: api.Portions{"100%"}, MaxUnavailable: percent(1 - healthy)}
	n := max(*b.Spec.Instances, 1)
	switch {
	case b.Spec.IsStateful():
		u = &api.Update{StopFirst: true}
		b.note(migrate.Changed, strategy, "instances with persistent volumes are replaced one at a time")
	case healthy == 0, percent(over).AtMost(n) == 0 && u.MaxUnavailable.AtMost(n) > 0:
		u.StopFirst = true
	case percent(over) == "0%":
		u.Surge = "1"
	default:
		u.Surge = percent(over)
	}
	startup := b.readyWithin
	if h := b.Spec.Health; h != nil {
		startup = max(startup, h.Startup)
	}
	if startup >= api.DefaultUpdateDeadline {
		u.Deadline = min(startup+api.DefaultUpdateDeadline, api.Duration(day))
	}
	b.Spec.Update = u
	b.AddNote(migrate.Changed, "deploys", "Marathon kept trying; Perigee rolls back a deploy that fails or makes no "+
		"progress: see `update.on_failure` and `update.deadline`")
}

func percent(fraction float64) api.Portion {
	return api.Portion(strconv.FormatFloat(math.Round(fraction*1e6)/1e4, 'f', -1, 64) + "%")
}

func (b *builder) setUnreachable(strategy value) {
	if b.Spec.IsStateful() { // it waits for its agent, as in Marathon
		return
	}
	if strategy.node.Scalar() {
		strategy.enum("disabled")
		b.Spec.Unreachable = &api.Unreachable{Never: true}
		return
	}
	// In Perigee, 0 is the scheduler's default.
	seconds := max(1, b.clamp(strategy.get("inactiveAfterSeconds"), 0, 0, 365*day.Seconds()))
	b.Spec.Unreachable = &api.Unreachable{ReplaceAfter: api.Duration(time.Duration(seconds) * time.Second)}
}
