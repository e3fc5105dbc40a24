package marathon

import (
	"cmp"
	"slices"
)

// part is a variant as an app of its own.
type part struct {
	app
	job string
}

// maxCandidates bounds the definitions that are tried for one app, since each is compared with all its parts.
const maxCandidates = 8

// chooseDefinition returns the definition, without tasks, whose ports the most tasks have. Among equals it takes the
// one with the most tasks of its own, so that a canary or a failing deploy does not change the routes.
func chooseDefinition(parts []part) app {
	slices.SortStableFunc(parts, func(a, b part) int { return cmp.Compare(len(b.Tasks), len(a.Tasks)) })
	best, most := app{}, -1
	for _, candidate := range parts[:min(len(parts), maxCandidates)] {
		n := 0
		for _, p := range parts {
			if _, ok := matchPorts(*candidate.portList(), *p.portList()); ok {
				n += len(p.Tasks)
			}
		}
		if n > most {
			best, most = candidate.app, n
		}
	}
	best.Tasks = []task{}
	return best
}

// matchPorts returns the index in have of each port in want. Clients know ports only by position, which a deploy may
// change, so the position is the last resort.
func matchPorts(want, have []port) (indexes []int, ok bool) {
	indexes, taken := slices.Repeat([]int{-1}, len(want)), make([]bool, len(have))
	for _, same := range []func(i, j int) bool{
		func(i, j int) bool { return want[i].service() != 0 && want[i].service() == have[j].service() },
		func(i, j int) bool { return want[i].Name == have[j].Name },
		func(i, j int) bool { return i == j },
	} {
		for i := range want {
			for j := 0; j < len(have) && indexes[i] < 0; j++ {
				if !taken[j] && same(i, j) {
					indexes[i], taken[j] = j, true
				}
			}
		}
	}
	return indexes, !slices.Contains(indexes, -1)
}

// forJoining returns a copy of an app of the old Marathon to which tasks can be added. It has no fixed ports, which
// Prometheus would prefer to those of each task.
func forJoining(a app) app {
	a.Tasks, a.ReadinessCheckResults = slices.Clone(a.Tasks), slices.Clone(a.ReadinessCheckResults)
	a.RequirePorts = false
	ports := a.portList()
	*ports = slices.Clone(*ports)
	for i := range *ports {
		(*ports)[i].HostPort = 0
	}
	return a
}

// join adds the tasks of p with their ports in the app's order. It returns false if they lack one of the app's ports.
func (a *app) join(p part) bool {
	indexes, ok := matchPorts(*a.portList(), *p.portList())
	if !ok {
		return len(p.Tasks) == 0
	}
	// Bamboo wants a result for each check, and other clients want one even without a check.
	alive := slices.Repeat([]healthResult{{Alive: true}}, max(len(a.HealthChecks), 1))
	for _, t := range p.Tasks {
		ports := make([]int, len(indexes))
		for i, j := range indexes {
			ports[i] = t.Ports[j]
		}
		t.Ports, t.HealthCheckResults = ports, alive
		a.Tasks = append(a.Tasks, t)
		if len(a.ReadinessChecks) > 0 {
			a.ReadinessCheckResults = append(a.ReadinessCheckResults, readinessResult{t.ID, true})
		}
	}
	a.Instances += len(p.Tasks)
	a.TasksRunning += len(p.Tasks)
	return true
}
