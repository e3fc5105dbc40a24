package guarantees

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math"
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

	pulseTime     = 10 * time.Minute
	usualDeadline = 20 * time.Minute
	holdTime      = 15 * time.Minute // of a bake, and of the old set of a blue-green deploy

	quickReplacement = 3 * time.Second // the scheduler's default for unreachable.replace_after
	never            = time.Duration(math.MaxInt64)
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

// jobFile has the parts of the service's spec that the user edits.
type jobFile struct {
	version      version
	instances    int // or autoscale.min
	hasMigration bool
	owner        int
	draft        draft
}

// draft is how a first spec differs from the final one, in all fields that can change in place.
type draft int

const (
	final  draft = iota
	lax          // no stop_first, routing or autoscaling, and all instances may be down
	strict       // stop_first, and only one instance may be down
)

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
	if s.availability > 0 {
		spec["availability"] = fields{"min": s.availability}
	}
	if s.service.hasVolumes {
		path := "data"
		if s.usesImages {
			path = "/data"
		}
		spec["volumes"] = []fields{{"name": "data", "path": path, "size": "1GiB"}}
	}
	if s.usesImages {
		spec["image"] = fmt.Sprintf("example.com/web@sha256:%064d", f.version)
	}
	if s.service.isBalanced {
		spec["balancer"] = fields{"groups": []string{"main"}, "path": "/", "timeout": "1m"}
	}
	if s.isTooLarge(f.version) {
		spec["resources"] = resources(8)
	}
	if s.replaceAfter == never {
		spec["unreachable"] = fields{"never": true}
	} else if s.replaceAfter != quickReplacement && !s.service.hasVolumes {
		spec["unreachable"] = fields{"replace_after": s.replaceAfter.String()}
	}
	if s.stopsSlowly {
		spec["stop"] = fields{"grace": slowStopTime.String()}
	}
	if s.sidecar != noSidecar {
		spec["sidecars"] = []fields{{"name": sidecarName, "command": "proxy"}}
	}
	spec["owners"] = []string{fmt.Sprint("owner", f.owner)}
	for _, v := range s.variations {
		merge(spec, v.spec)
	}
	if f.draft != final {
		s.makeDraft(spec, f)
	}
	return spec
}

// merge adds fields to a spec and to its sections.
func merge(spec, more fields) {
	for name, value := range more {
		if section, ok := spec[name].(fields); ok {
			section = maps.Clone(section)
			merge(section, value.(fields))
			value = section
		}
		spec[name] = value
	}
}

func (s setting) makeDraft(spec fields, f jobFile) {
	for _, name := range []string{"announce", "autoscale", "availability", "balancer", "metrics", "owners"} {
		delete(spec, name)
	}
	spec["dependents"] = []string{"other/*/*"}
	if !s.service.isPerAgent {
		spec["instances"] = f.instances
	}
	if f.draft == strict {
		spec["update"] = fields{"stop_first": true, "retries": 0, "deadline": "30s", "on_failure": "stop"}
		if !s.service.isPerAgent {
			spec["availability"] = fields{"min": f.instances - 1}
		}
		return
	}
	update := fields{"batch": []string{"100%"}, "failures": "100%"}
	if !s.service.hasVolumes {
		update["surge"] = "100%"
		update["max_unavailable"] = "100%"
	}
	spec["update"] = update
}

func (s setting) isTooLarge(v version) bool { return s.phase.isTooLarge && v == secondVersion }

func (s setting) update(f jobFile) fields {
	update := fields{"deadline": s.deadline.String(), "retries": s.retries, "failures": s.tolerated}
	switch {
	case s.phase.isBlueGreen:
		update["strategy"] = "blue-green"
		update["keep"] = holdTime.String()
	case s.batchSize == maxInstances:
		update["batch"] = []string{"100%"}
	default:
		update["batch"] = []int{s.batchSize}
	}
	if s.unavailableLimit != nil {
		update["max_unavailable"] = *s.unavailableLimit
	}
	if s.forbidsOverlap(f.version) {
		update["stop_first"] = true
	} else if s.surge > 0 {
		update["surge"] = s.surge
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
	text := must(json.Marshal(spec()))
	job, ok := parsedJobs.Load(string(text)) // many settings have the same spec
	if !ok {
		job = must(admit.Expand(must(api.DecodeSpec(text)), admit.Lookups{}))
		parsedJobs.Store(string(text), job)
	}
	parsedJobs.Store(key, job)
	return job.(*admit.Job)
}
