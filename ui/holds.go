package ui

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
)

// holdCounts counts held agents.
type holdCounts struct {
	Frozen, Empty, Vacated, Leaving, Queued int // numbers of agents
	Left                                    int // tasks on agents that are draining
}

func (h *holdCounts) add(a *api.Agent) {
	switch holdState(a) {
	case "frozen":
		h.Frozen++
	case "empty":
		h.Empty++
	case "vacated":
		h.Vacated++
	case "waiting":
		h.Queued++
	case "draining":
		h.Leaving++
		h.Left += len(a.Hold.Leaving)
	}
}

// String describes the progress of drains.
func (h holdCounts) String() string {
	var parts []string
	for _, part := range []struct {
		n    int
		text string
	}{
		{h.Leaving, fmt.Sprintf("draining, %s left", english.Plural(h.Left, "task", "tasks"))}, {h.Queued, "waiting"},
		{h.Vacated, "shared with other frameworks"}, {h.Empty, "empty"}, {h.Frozen, "frozen"},
	} {
		if part.n > 0 {
			parts = append(parts, fmt.Sprint(part.n, " ", part.text))
		}
	}
	return strings.Join(parts, "; ")
}

// holdState returns the state of a held machine, or "". A vacated one has only what other frameworks keep there.
func holdState(a *api.Agent) string {
	switch h := a.Hold; {
	case h == nil:
		return ""
	case h.Waits:
		return "waiting"
	case a.IsDrained() && a.Remains() != "":
		return "vacated"
	case a.IsDrained():
		return "empty"
	case h.State == api.AgentFrozen:
		return "frozen"
	}
	return "draining"
}

// holdVerb returns the verb for what was done to a machine.
func holdVerb(state api.HoldState) string {
	switch state {
	case api.AgentDraining:
		return "drained"
	case api.AgentDecommissioned:
		return "decommissioned"
	default:
		return string(state)
	}
}

// holdRank is a sort key that puts machines with tasks first.
func holdRank(a *api.Agent) int {
	return slices.Index([]string{"draining", "waiting", "vacated", "empty", "frozen"}, holdState(a))
}
