package service

import (
	"maps"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Contact says whether Mesos vouches for the state of a task.
type Contact uint8

// Mesos takes minutes to report the tasks of an agent as unreachable. They keep their last state until then.
const (
	Confirmed    Contact = iota
	Recovered            // a new master waits for its agent, as it briefly does for all of them
	Disconnected         // the master has lost its agent
	Unreachable
)

// Absence is the lack of contact with an agent.
type Absence struct {
	Contact Contact // Recovered or Disconnected
	Since   int64   // Unix ms
}

// AbsentAgents has the agents with unconfirmed tasks, by ID. Tasks that are unreachable say so themselves.
type AbsentAgents map[string]Absence

// AbsentAgentsOf returns the absent agents of a cluster, which may be nil.
func AbsentAgentsOf(cluster *record.Cluster) AbsentAgents {
	if len(cluster.GetAbsentAgents()) == 0 {
		return nil
	}
	all := AbsentAgents{}
	for _, group := range cluster.AbsentAgents {
		absence := Absence{Disconnected, group.Since}
		if group.Recovered {
			absence.Contact = Recovered
		}
		for _, suffix := range group.Suffixes {
			all[group.Prefix+suffix] = absence
		}
	}
	return all
}

// Has reports whether an agent is absent.
func (a AbsentAgents) Has(agent string) bool { return a[agent].Contact != Confirmed }

// Records returns the stored form. Mesos gives an agent the ID of its first master, a hyphen, and a number.
func (a AbsentAgents) Records() (groups []*record.AbsentAgents) {
	type key struct {
		Absence
		prefix string
	}
	byKey := map[key]*record.AbsentAgents{}
	for _, id := range slices.Sorted(maps.Keys(a)) {
		k := key{a[id], id[:strings.LastIndexByte(id, '-')+1]}
		if byKey[k] == nil {
			byKey[k] = &record.AbsentAgents{Prefix: k.prefix, Since: k.Since, Recovered: k.Contact == Recovered}
			groups = append(groups, byKey[k])
		}
		byKey[k].Suffixes = append(byKey[k].Suffixes, id[len(k.prefix):])
	}
	return groups
}
