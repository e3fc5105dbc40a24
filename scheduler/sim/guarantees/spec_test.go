package guarantees

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
)

const (
	serviceKey       = "shop/devel/web" // outside production, so that it can be preempted
	initialInstances = 3
	readinessPath    = "/readyz"
	versionPrefix    = "version-"

	deadline = 20 * time.Minute
	holdTime = 15 * time.Minute // of a bake, and of the old set of a blue-green deploy
	retries  = 1
)

// version is a program of the service. Several deploys may have the same one.
type version int

const (
	noVersion     version = iota
	firstVersion          // runs before the phase begins
	secondVersion         // is deployed by the phase
)

// versionIn finds the version in the JSON of a spec or task definition, which would take too long to parse.
func versionIn(text []byte) version {
	if _, rest, ok := bytes.Cut(text, []byte(versionPrefix)); ok {
		return version(rest[0] - '0')
	}
	return noVersion
}

type fields = map[string]any

// service is a kind of service.
type service struct {
	name         string
	minAvailable int // availability.min, unless 0
	stopsFirst   bool
	hasVolumes   bool
	isPerAgent   bool
	isAutoscaled bool
	isBalanced   bool
}

var services = []*service{
	{name: "ordinary"},
	{name: "stop-first", stopsFirst: true, minAvailable: 1},
	{name: "volumes", stopsFirst: true, hasVolumes: true},
	{name: "per-agent", stopsFirst: true, isPerAgent: true},
	{name: "autoscaled", isAutoscaled: true},
	{name: "balanced", isBalanced: true, minAvailable: 2},
}

func (s *service) isPinned() bool { return s.hasVolumes || s.isPerAgent }

// setting is the situation that a sequence disturbs.
type setting struct {
	phase   *phase
	service *service
	isRoomy bool
}

// hasLargeAgents reports whether the room is on the instances' own agents. The service then uses it, with update.surge.
func (s setting) hasLargeAgents() bool { return s.isRoomy && s.service.isPerAgent }

func (s setting) stopsFirst() bool { return s.service.stopsFirst && !s.hasLargeAgents() }

func (s setting) maxUnavailable() int {
	if s.phase.isOneBatch && !s.stopsFirst() {
		return 0
	}
	return 1
}

// jobFile has the parts of the service's spec that the user edits.
type jobFile struct {
	version      version
	instances    int // or autoscale.min
	hasMigration bool
}

func (s setting) spec(f jobFile) fields {
	spec := fields{"job": serviceKey, "kind": "service", "command": fmt.Sprint(versionPrefix, f.version),
		"resources": resources(1), "ports": []string{"http"}, "update": s.update(f),
		"ready": fields{"http": fields{"port": "http", "path": readinessPath}}}
	switch {
	case s.service.isPerAgent:
		spec["per_agent"] = true
	case s.service.isAutoscaled:
		spec["autoscale"] = fields{"min": f.instances, "max": 9, "cpu": "70%"}
	default:
		spec["instances"] = f.instances
	}
	if s.service.minAvailable > 0 {
		spec["availability"] = fields{"min": s.service.minAvailable}
	}
	if s.service.hasVolumes {
		spec["volumes"] = []fields{{"name": "data", "path": "data", "size": "1GiB"}}
	}
	if s.service.isBalanced {
		spec["balancer"] = fields{"groups": []string{"main"}, "path": "/"}
	}
	if s.isTooLarge(f.version) {
		spec["resources"] = resources(8)
	}
	return spec
}

func (s setting) isTooLarge(v version) bool { return s.phase.isTooLarge && v == secondVersion }

func (s setting) update(f jobFile) fields {
	update := fields{"deadline": deadline.String(), "retries": retries}
	switch {
	case s.phase.isBlueGreen:
		update["strategy"] = "blue-green"
		update["keep"] = holdTime.String()
	case s.phase.isOneBatch:
		update["batch"] = []string{"100%"}
		update["max_unavailable"] = s.maxUnavailable()
	default:
		update["batch"] = []int{1}
	}
	if s.stopsFirst() {
		update["stop_first"] = true
	} else if s.hasLargeAgents() || s.phase.isOneBatch {
		update["surge"] = 1
	}
	if f.hasMigration {
		update["before"] = fields{"command": fmt.Sprint(versionPrefix, f.version), "resources": resources(0.1)}
	}
	if f.version == secondVersion {
		maps.Copy(update, s.phase.update)
	}
	return update
}

func resources(cpus float64) fields { return fields{"cpus": cpus, "memory": "64MiB"} }

func preemptorKey(a *agent) string { return "bank/prod/" + a.host }

// preemptor returns a production service that leaves no room for an instance on an agent.
func (s setting) preemptor(a *agent) *admit.Job {
	cpus := 1.0
	if s.hasLargeAgents() {
		cpus = 3
	}
	return parseOnce([2]any{a.host, cpus}, func() fields {
		return fields{"job": preemptorKey(a), "kind": "service", "command": "true", "resources": resources(cpus),
			"constraints": []string{"host = " + a.host}}
	})
}

func (s setting) parse(f jobFile) *admit.Job {
	return parseOnce([2]any{s, f}, func() fields { return s.spec(f) })
}

var parsedJobs sync.Map

func parseOnce(key any, spec func() fields) *admit.Job {
	if job, ok := parsedJobs.Load(key); ok {
		return job.(*admit.Job)
	}
	decoded := must(api.DecodeSpec(must(json.Marshal(spec()))))
	job := must(admit.Expand(decoded, admit.Lookups{}))
	parsedJobs.Store(key, job)
	return job
}
