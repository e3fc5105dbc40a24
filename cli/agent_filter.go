package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/constraint"
	"github.com/perigee-sched/perigee/api/nearest"
	"github.com/perigee-sched/perigee/cli/exit"
)

// agentFilter selects the agents in a list.
type agentFilter struct {
	names         []string // hosts, IDs and areas such as rack=r1
	where         []string
	held          bool
	allowsUnknown bool // names may match no agent
	conditions    []constraint.Constraint
}

// parse parses the conditions in where.
func (f *agentFilter) parse() error {
	for _, text := range f.where {
		c, err := constraint.Parse(text)
		if err != nil {
			return &exit.Error{Code: exit.Invalid, Err: fmt.Errorf("--where: %w", err)}
		}
		f.conditions = append(f.conditions, c)
	}
	return nil
}

// agentAttributes exposes an agent's attributes, including its host name, to constraints.
type agentAttributes struct{ *api.Agent }

// Attribute implements constraint.Attributes.
func (g agentAttributes) Attribute(name string) (string, bool) {
	if constraint.IsHost(name) {
		return g.Host, true
	}
	value, ok := g.Attributes[name]
	return value, ok
}

// apply returns the selected agents. A name that matches no agent is an error, unless that is allowed.
func (f *agentFilter) apply(agents []api.Agent) (selected []api.Agent, err error) {
	var attributes []string
	for _, g := range agents {
		attributes = slices.AppendSeq(attributes, maps.Keys(g.Attributes))
	}
	if err := constraint.CheckAttributes(f.conditions, attributes); err != nil {
		return nil, exit.NotFoundf("%v", err)
	}
	found := map[string]bool{}
	for _, g := range agents {
		named := len(f.names) == 0
		for _, name := range f.names {
			attribute, value, isArea := strings.Cut(name, "=")
			actual, ok := agentAttributes{&g}.Attribute(attribute)
			if name == g.Host || name == g.ID || isArea && ok && actual == value {
				named, found[name] = true, true
			}
		}
		meets := !slices.ContainsFunc(f.conditions, func(c constraint.Constraint) bool {
			return !c.Match(agentAttributes{&g})
		})
		if named && meets && (!f.held || g.Hold != nil) {
			selected = append(selected, g)
		}
	}
	for _, name := range f.names {
		if !found[name] && !f.allowsUnknown {
			return nil, unknownAgentError(name, agents)
		}
	}
	return selected, nil
}

// unknownAgentError returns an error for a name that matches no agent.
func unknownAgentError(name string, agents []api.Agent) error {
	verbs := []string{"freeze", "drain", "decommission", "activate", "dedicate", "undedicate", "dedications"}
	if verb := nearest.Name(name, verbs); verb != "" {
		return exit.NotFoundf("there is no agent %s: did you mean `perigee agent %s`?", name, verb)
	}
	if strings.Contains(name, "=") {
		return exit.NotFoundf("there is no agent with %s: `perigee agent list` shows their attributes", name)
	}
	for _, g := range agents {
		if strings.HasPrefix(g.Host, name+".") {
			return exit.NotFoundf("there is no agent %s: did you mean %s?", name, g.Host)
		}
	}
	return exit.NotFoundf("there is no agent %s: `perigee agent list` lists them", name)
}
