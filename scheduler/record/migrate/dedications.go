package migrate

import (
	"maps"
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/scheduler/core/dedication"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// admitEarlierJobs keeps the agents with Aurora's attribute open to the jobs that use them. Up to 7f30900c, that
// attribute kept nobody off.
func (s *snapshot) admitEarlierJobs() {
	valueByAgent := map[string]string{}
	for _, a := range s.agents {
		for pair := range slices.Chunk(a.Attributes, 2) {
			if pair[0] == api.DedicatedAttribute {
				valueByAgent[a.Id] = pair[len(pair)-1]
			}
		}
	}
	values := slices.Compact(slices.Sorted(maps.Values(valueByAgent)))
	admitted := map[string]*record.Dedication{}
	for _, key := range slices.Sorted(maps.Keys(s.jobs)) {
		for _, value := range s.jobs[key].dedicatedValues(valueByAgent, values) {
			if admitted[value] == nil {
				admitted[value] = dedication.Default(value)
			}
			d := admitted[value]
			d.EarlierJobs = append(d.EarlierJobs, key)
			if !(dedication.Set{dedication.Default(value)}).Admits(key) {
				d.Jobs = append(d.Jobs, key)
			}
		}
	}
	for _, value := range slices.Sorted(maps.Keys(admitted)) {
		d := admitted[value]
		d.By, d.At, d.Reason = "Perigee", s.now, "admits the jobs that used these agents before the upgrade"
		if !s.dedications[d.Selector] {
			s.store(Write{record.DedicationKey(d.Selector), d})
		}
	}
}

// dedicatedValues returns the values of Aurora's attribute on the agents that a job uses: those with its tasks or
// volumes, and those among all values that its constraints select, since a cron may have no task at present.
func (j *job) dedicatedValues(valueByAgent map[string]string, all []string) (values []string) {
	if j.rec == nil {
		return nil
	}
	add := func(agent string, attributes map[string]string) {
		if value, ok := valueByAgent[agent]; ok {
			values = append(values, value)
		} else if value, ok := attributes[api.DedicatedAttribute]; ok { // its agent is away
			values = append(values, value)
		}
	}
	for _, t := range j.tasks {
		if !t.State.Terminal() || t.Run != "" {
			add(t.Agent, t.PlacedOn)
		}
	}
	for _, v := range j.volumes {
		add(v.Agent, v.Attributes)
	}
	if d := j.target(); d != nil && len(all) > 0 {
		values = append(values, selectedValues(d.spec.Constraints, all)...)
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// selectedValues returns the values of Aurora's attribute that some constraints select, if they require it at all.
func selectedValues(constraints, all []string) []string {
	selected, isRequired := slices.Clone(all), false
	for _, text := range constraints {
		con, err := constraint.Parse(text)
		if err != nil || con.Name() != api.DedicatedAttribute {
			continue
		}
		isRequired = isRequired || con.NeedsAttribute()
		selected = slices.DeleteFunc(selected, func(value string) bool { return !con.Match(anyAttribute(value)) })
	}
	if !isRequired {
		return nil
	}
	return selected
}

// anyAttribute is an agent whose attributes all have one value.
type anyAttribute string

func (a anyAttribute) Attribute(string) (string, bool) { return string(a), true }
