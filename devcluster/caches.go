package devcluster

import (
	"path/filepath"
	"slices"

	mesos "github.com/mesos/mesos-go/api/v1/lib"
)

// cacheVariables tell Perigee's executor where its cache is, on the agent and in a container.
var cacheVariables = []string{"PERIGEE_CACHE", "PERIGEE_CACHE_AT"}

// withOwnCache returns an executor's command, changed for Options.SeparateCaches if that is set.
func (a *agentProcess) withOwnCache(command *mesos.CommandInfo) *mesos.CommandInfo {
	if !a.c.opts.SeparateCaches || command.GetEnvironment() == nil {
		return command
	}
	variables := slices.Clone(command.Environment.Variables)
	for i, v := range variables {
		if slices.Contains(cacheVariables, v.Name) && v.GetValue() != "" {
			variables[i].Value = new(filepath.Join(v.GetValue(), filepath.Base(a.dir)))
		}
	}
	changed := *command
	changed.Environment = &mesos.Environment{Variables: variables}
	return &changed
}
