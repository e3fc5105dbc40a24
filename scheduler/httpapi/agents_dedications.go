package httpapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/dedication"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxHostsNamed is how many machines a warning about dedications names.
const maxHostsNamed = 5

func (s agentHandlers) dedicateAgents(
	ctx context.Context, _ *struct{}, in *api.DedicateRequest,
) (*opResponse[api.AgentsChanged], error) {
	if err := cmp.Or(checkAgentNames(in.Agents), checkAdmittedJobs(in.Jobs), checkReason(in.Reason)); err != nil {
		return nil, err
	}
	selected, err := s.selectDedicated(ctx, in.Agents)
	if err != nil {
		return nil, err
	}
	if len(selected.unknownNames) > 0 && !selected.isReplay {
		name := selected.unknownNames[0]
		return nil, newProblem(http.StatusNotFound, "no agent is called %s, by id or host%s To dedicate a machine "+
			"that has yet to join, name it as host=%[1]s", name, selected.suggest(name)).withKind("not-found")
	}
	jobs := slices.Compact(slices.Sorted(slices.Values(in.Jobs)))
	result, _, err := s.execute(ctx, core.DedicateAgents{Selectors: selected.selectors, Jobs: jobs, Reason: in.Reason})
	if err != nil {
		return nil, err
	}
	v := s.Scheduler.View()
	warnings := core.JoinWarnings(selected.absenceWarnings(selected.selectors), unmatchedPatternWarnings(v, jobs),
		selected.overlapWarnings(v), selected.intruderWarnings(v), selected.strandedWarnings(v))
	return reply(api.AgentsChanged{Hosts: selected.hosts(), Changed: result.Changed, Warnings: warnings}), nil
}

func (s agentHandlers) undedicateAgents(
	ctx context.Context, _ *struct{}, in *api.UndedicateRequest,
) (*opResponse[api.AgentsChanged], error) {
	if err := checkAgentNames(in.Agents); err != nil {
		return nil, err
	}
	selected, err := s.selectDedicated(ctx, in.Agents)
	if err != nil {
		return nil, err
	}
	unstored := slices.DeleteFunc(slices.Clone(selected.selectors), func(selector string) bool {
		return selected.isReplay || selected.view.Dedication(selector) != nil
	})
	for _, selector := range unstored {
		if err := selected.checkUnstored(selector); err != nil {
			return nil, err
		}
	}
	result, _, err := s.execute(ctx, core.UndedicateAgents{Selectors: selected.selectors})
	if err != nil {
		return nil, err
	}
	v := s.Scheduler.View()
	open, warnings := selected.withoutDedicated(v)
	warnings = core.JoinWarnings(selected.absenceWarnings(unstored), warnings, selected.strandedWarnings(v))
	return reply(api.AgentsChanged{Hosts: open, Changed: result.Changed, Warnings: warnings}), nil
}

// dedicationSelection is what a request to dedicate or undedicate names.
type dedicationSelection struct {
	view         *engine.View // before the request
	selectors    []string     // host names and attribute=value, sorted
	unknownNames []string     // the selectors that were given as a host or ID, and that no agent has
	// All known agents, under their host name and under each of their attributes.
	bySelector map[string][]*placement.Status
	note       string // why their attributes are unknown, or ""
	// The request has been executed before, so the view has its effect. It gets its earlier result.
	isReplay bool
}

func (s agentHandlers) selectDedicated(ctx context.Context, names []string) (*dedicationSelection, error) {
	v, err := s.view(ctx, ReadParams{})
	if err != nil {
		return nil, err
	}
	agents, note, err := agentsAndHeldHosts(ctx, v)
	if err != nil {
		return nil, err
	}
	d := &dedicationSelection{view: v, bySelector: map[string][]*placement.Status{}, note: note,
		isReplay: replayOf(ctx, v).at != 0}
	hostByID := map[string]string{}
	for i := range agents {
		a := &agents[i]
		hostByID[a.ID] = a.Host
		d.bySelector[a.Host] = append(d.bySelector[a.Host], a)
		for name, value := range a.Attributes.All {
			selector := dedication.Selector(name, value)
			d.bySelector[selector] = append(d.bySelector[selector], a)
		}
	}
	for _, name := range names {
		switch attribute, value, isAttribute := strings.Cut(name, "="); {
		case isAttribute && constraint.IsHost(attribute):
			name = value
		case hostByID[name] != "":
			name = hostByID[name]
		case !isAttribute && d.bySelector[name] == nil:
			d.unknownNames = append(d.unknownNames, name)
		}
		d.selectors = append(d.selectors, name)
	}
	d.selectors = slices.Compact(slices.Sorted(slices.Values(d.selectors)))
	return d, nil
}

func selectsHost(selector string) bool { return !strings.Contains(selector, "=") }

func (d *dedicationSelection) has(selector string) bool {
	_, found := slices.BinarySearch(d.selectors, selector)
	return found
}

// hosts returns the selected machines, sorted. It includes those that are named, and have yet to join.
func (d *dedicationSelection) hosts() []string {
	hosts := []string{}
	for _, selector := range d.selectors {
		if selectsHost(selector) {
			hosts = append(hosts, selector)
		}
		for _, a := range d.bySelector[selector] {
			hosts = append(hosts, a.Host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// suggest ends a sentence about an unknown selector, if possible with a similar one that an agent or a record has.
func (d *dedicationSelection) suggest(selector string) string {
	known := slices.Sorted(maps.Keys(d.bySelector))
	for stored := range d.view.Dedications {
		if stored.Selector != selector {
			known = append(known, stored.Selector)
		}
	}
	if similar := nearest.Name(selector, known); similar != "" {
		return ": did you mean " + similar + "?"
	}
	return "."
}

// checkUnstored returns an error if ending a dedication that has no record would only look like a success.
func (d *dedicationSelection) checkUnstored(selector string) error {
	agents := d.bySelector[selector]
	mayHaveDefault := dedication.AttributeOf(selector) == api.DedicatedAttribute
	if agents == nil && !mayHaveDefault {
		return newProblem(http.StatusNotFound, "there is no dedication of %s, and no such agent%s", selector,
			strings.TrimSuffix(d.suggest(selector), ".")).withKind("not-found")
	}
	if !selectsHost(selector) {
		return nil
	}
	if set := dedicationsOf(d.view, agents[0]); len(set) > 0 {
		return newProblem(http.StatusConflict, "%s has no dedication of its own, but is dedicated through %s: "+
			"undedicate that, which opens all agents that have it, or dedicate the host to other jobs", selector, set).
			withKind("conflict")
	}
	return nil
}

// maxSuggestions limits the unknown selectors for which a response looks for a similar one.
const maxSuggestions = 10

// absenceWarnings names those of some selectors that select no agent.
func (d *dedicationSelection) absenceWarnings(selectors []string) (warnings []string) {
	if d.note != "" {
		return []string{"Mesos has not reported the agents yet, so this response may leave out machines and tasks"}
	}
	for _, selector := range selectors {
		if d.bySelector[selector] != nil {
			continue
		}
		warning := "no agent has " + selector + " yet"
		if selectsHost(selector) {
			warning = "no agent is called " + selector + " yet"
		}
		if len(warnings) < maxSuggestions {
			warning += strings.TrimSuffix(d.suggest(selector), ".")
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// unmatchedPatternWarnings names the patterns that match no job.
func unmatchedPatternWarnings(v *engine.View, patterns []string) (warnings []string) {
	unmatched := slices.Clone(patterns)
	v.Jobs("", func(r *record.Job) bool {
		unmatched = slices.DeleteFunc(unmatched, func(pattern string) bool { return api.MatchesJob(pattern, r.Key) })
		return len(unmatched) > 0
	})
	for _, pattern := range unmatched {
		warnings = append(warnings, pattern+" matches no job yet")
	}
	return warnings
}

// hostGroups collects machines under the sentence that applies to them.
type hostGroups map[string][]string

// warnings returns each sentence with its machines.
func (g hostGroups) warnings() (all []string) {
	for _, sentence := range slices.Sorted(maps.Keys(g)) {
		hosts := slices.Compact(slices.Sorted(slices.Values(g[sentence])))
		all = append(all, english.List(hosts, maxHostsNamed)+": "+sentence)
	}
	return all
}

// overlapWarnings names the selected machines to which other dedications apply.
func (d *dedicationSelection) overlapWarnings(v *engine.View) []string {
	groups, overlaps := hostGroups{}, map[string]string{}
	for _, selector := range d.selectors {
		for _, a := range d.bySelector[selector] {
			set := dedicationsOf(v, a)
			sentence := ""
			switch {
			case len(set) > 1:
				if overlaps[set.String()] == "" {
					overlaps[set.String()] = describeOverlap(set)
				}
				sentence = overlaps[set.String()]
			case len(set) == 1 && !d.has(set[0].Selector):
				sentence = "the host's own dedication applies instead of " + selector
			default:
				continue
			}
			groups[sentence] = append(groups[sentence], a.Host)
		}
	}
	return groups.warnings()
}

func describeOverlap(set dedication.Set) string {
	for i, first := range set {
		for _, second := range set[:i] {
			if !mayAdmitSameJob(first, second) {
				return fmt.Sprintf("no job can start there, since %s admit none in common", set)
			}
		}
	}
	return fmt.Sprintf("a job can start there only if each of %s admits it", set)
}

// mayAdmitSameJob reports whether two dedications may admit a job in common. It compares no two wildcards.
func mayAdmitSameJob(first, second *record.Dedication) bool {
	mayMatchSame := func(a, b string) bool {
		haveWildcards := strings.ContainsAny(a, wildcards) && strings.ContainsAny(b, wildcards)
		return haveWildcards || api.MatchesJob(a, b) || api.MatchesJob(b, a)
	}
	for _, a := range first.Jobs {
		for _, b := range second.Jobs {
			if slices.EqualFunc(strings.Split(a, "/"), strings.Split(b, "/"), mayMatchSame) {
				return true
			}
		}
	}
	return false
}

// intruderWarnings counts the tasks on the selected machines that could not start there any more.
func (d *dedicationSelection) intruderWarnings(v *engine.View) []string {
	hosts, tasks, example := d.hosts(), 0, ""
	for i := range v.Observed.Agents {
		a := &v.Observed.Agents[i]
		if _, isSelected := slices.BinarySearch(hosts, a.Host); isSelected && len(a.Intruders) > 0 {
			tasks += len(a.Intruders)
			example = cmp.Or(example, a.Host)
		}
	}
	if tasks == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s there already, and %s running: `perigee rebalance` or a drain moves instances of "+
		"services, and `perigee agent show %s` says how each task there leaves",
		english.Plural(tasks, "other task is", "other tasks are"), english.Verb(tasks, "keep"), example)}
}

// withoutDedicated returns the selected machines that are open to all jobs, and warnings about the others.
func (d *dedicationSelection) withoutDedicated(v *engine.View) (open, warnings []string) {
	groups := hostGroups{}
	open = slices.DeleteFunc(d.hosts(), func(host string) bool {
		agents := d.bySelector[host]
		if agents == nil {
			return false
		}
		set := dedicationsOf(v, agents[0])
		if len(set) == 0 {
			return false
		}
		sentence := "still dedicated through " + set.String()
		if selectsHost(set[0].Selector) {
			sentence = "still dedicated by name"
		}
		groups[sentence] = append(groups[sentence], host)
		return true
	})
	return open, groups.warnings()
}

// strandedWarnings names the services that the request has left without an agent for a new task.
func (d *dedicationSelection) strandedWarnings(v *engine.View) []string {
	jobs := slices.DeleteFunc(slices.Sorted(maps.Keys(v.Observed.Stranded)), func(job string) bool {
		_, wasStranded := d.view.Observed.Stranded[job]
		return wasStranded
	})
	if len(jobs) == 0 {
		return nil
	}
	const maxNamed = 5
	return []string{fmt.Sprintf("no agent is left on which %s could restart: see `perigee status %s`",
		english.List(jobs, maxNamed), jobs[0])}
}

func (s agentHandlers) listDedications(
	ctx context.Context, v *engine.View, _ *ReadParams,
) (*opResponse[api.Page[api.Dedication]], error) {
	agents, _, _ := knownAgents(ctx, v) // without agents, the stored ones are all
	bySelector, hosts := map[string]*record.Dedication{}, map[string][]string{}
	for d := range v.Dedications {
		if len(d.Jobs) > 0 {
			bySelector[d.Selector] = d
		}
	}
	for i := range agents {
		for _, d := range dedicationsOf(v, &agents[i]) {
			bySelector[d.Selector] = d
			hosts[d.Selector] = append(hosts[d.Selector], agents[i].Host)
		}
	}
	all := make([]api.Dedication, len(bySelector))
	for i, selector := range slices.Sorted(maps.Keys(bySelector)) {
		all[i] = callerOf(ctx).visibleDedication(bySelector[selector])
		all[i].Hosts = slices.Compact(hosts[selector])
	}
	return singlePage(all), nil
}
