package ui

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/internal/english"
)

// agentNamer returns the hosts and attributes that a form is about.
type agentNamer func(v *visit, values url.Values) ([]string, error)

func (s *Server) addDedicationActions() {
	area := func(v *visit, _ url.Values) ([]string, error) { return []string{v.arg("agent")}, nil }
	host := func(v *visit, _ url.Values) ([]string, error) {
		a, err := v.Agent(v.ctx(), v.arg("agent"))
		if err != nil {
			return nil, err
		}
		return []string{a.Host}, nil
	}
	chosen := func(v *visit, _ url.Values) ([]string, error) { return v.selection("agent"), nil }
	typed := func(_ *visit, values url.Values) (names []string, _ error) {
		for name := range strings.FieldsSeq(values.Get("agents")) { // a value may have inner commas
			names = append(names, strings.TrimSuffix(name, ","))
		}
		return names, nil
	}
	dedicateAny := dedicateAction(typed)
	dedicateAny.fields = func(v *visit) ([]field, error) {
		agents := field{Name: "agents", Label: "Agents", Required: true, Value: strings.Join(v.selection("agent"), " "),
			Help: "Host names, or attribute=value for all agents with that attribute, also those that join later. " +
				"Separate them by spaces."}
		return append([]field{agents}, dedicationFields()...), nil
	}
	s.addActions(areaRoute, dedicateAction(area), undedicateAction(area))
	s.addActions(agentRoute, dedicateAction(host), undedicateAction(host))
	s.addActions("/ui/agents", dedicateAny, undedicateAction(chosen))
}

func dedicationFields() []field {
	return []field{
		{Name: "jobs", Label: "Jobs", Required: true,
			Help: "Patterns of the jobs that may run there, such as analytics/*/*. Separate them by spaces."},
		reasonField(),
	}
}

func dedicateAction(named agentNamer) *action {
	return &action{name: "dedicate", operation: "dedicate-agents", label: "Dedicate",
		explain: "Only these jobs start on a dedicated agent, and only if they ask for it. " +
			"Tasks that are already there keep running. A host's own dedication replaces those of its attributes.",
		basis:  dedicationBasis(named),
		fields: staticFields(dedicationFields()...),
		do: func(v *visit, in submission) (result, error) {
			names, err := named(v, in.Values)
			if err != nil {
				return result{}, err
			}
			r := api.DedicateRequest{Agents: names, Jobs: formList(in.Values, "jobs"), Reason: in.Values.Get("reason")}
			_, err = v.DedicateAgents(v.ctx(), r, in.options())
			return result{text: "Dedicated " + in.subject.Name + "."}, err
		}}
}

func undedicateAction(named agentNamer) *action {
	return &action{name: "undedicate", operation: "undedicate-agents", label: "Undedicate",
		explain: "Opens the agents to all jobs, unless another dedication applies to them. " +
			"Jobs that need a dedicated agent can no longer start there.",
		basis: dedicationBasis(named),
		do: func(v *visit, in submission) (result, error) {
			names, err := named(v, in.Values)
			if err != nil {
				return result{}, err
			}
			changed, err := v.UndedicateAgents(v.ctx(), api.UndedicateRequest{Agents: names}, in.options())
			if err != nil {
				return result{}, err
			}
			if !changed.Changed {
				return result{text: "There was no dedication of " + in.subject.Name + "."}, nil
			}
			return result{text: "Ended the dedication of " + in.subject.Name + "."}, nil
		}}
}

// dedicationBasis has a fact for the dedications of the named hosts and attributes, and for those that apply to the
// hosts.
func dedicationBasis(named agentNamer) func(*visit, url.Values) (subject, error) {
	return func(v *visit, values url.Values) (subject, error) {
		names, err := named(v, values)
		if err != nil {
			return subject{}, err
		}
		all, err := v.Dedications(v.ctx())
		if err != nil {
			return subject{}, err
		}
		isNamed := map[string]bool{}
		for _, name := range names {
			if attribute, host, ok := strings.Cut(name, "="); ok && constraint.IsHost(attribute) {
				name = host
			}
			isNamed[name] = true
		}
		const maxNamed = 3
		s := subject{Name: english.List(names, maxNamed), settings: url.Values{"jobs": {""}, "reason": {""}}}
		selectorsByState := map[string][]string{}
		for _, d := range all {
			appliesToHost := slices.ContainsFunc(d.Hosts, func(host string) bool { return isNamed[host] })
			if !isNamed[d.Agents] && !appliesToHost {
				continue
			}
			state := withRemark("dedicated to "+admittedJobs(d)+factIf(d.By != "", " by "+d.By), d.Reason)
			selectorsByState[state] = append(selectorsByState[state], d.Agents)
			if isNamed[d.Agents] && len(isNamed) == 1 {
				s.settings = url.Values{"jobs": {strings.Join(d.Jobs, " ")}, "reason": {d.Reason}}
			}
		}
		s.version = digestOf(selectorsByState)
		for _, state := range slices.Sorted(maps.Keys(selectorsByState)) {
			s.Facts = append(s.Facts, fact{english.List(selectorsByState[state], maxNamed), state})
		}
		return s, nil
	}
}

// admittedJobs lists the patterns of a dedication. The visitor may see none of them.
func admittedJobs(d api.Dedication) string {
	return cmp.Or(strings.Join(d.Jobs, ", "), "other teams' jobs")
}
