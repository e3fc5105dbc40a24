package marathon

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// snapshot is an immutable list of all apps. All clients share it.
type snapshot struct {
	entries  []*entry            // by ID
	byName   map[string][]*entry // in DNS
	problems []Problem
	byJob    map[string]string // the message of each job's first problem
	replaced chan struct{}     // closed when there is a newer one
}

type entry struct {
	app
	owner  string // team/stage, or "" if the app has none
	source string // perigee, marathon or both
	json   []byte
}

// Problem says why a job does not appear as its labels ask.
type Problem struct {
	Job     string `json:"job"`
	Message string `json:"message"`
}

// deploymentGroupLabel replaces the ID of an app in marathon-lb.
const deploymentGroupLabel = "HAPROXY_DEPLOYMENT_GROUP"

// builder builds one snapshot.
type builder struct {
	ownerOf  func(id string) string // see Options
	used     servicePorts
	entries  map[string]*entry
	inOld    map[string]bool // the IDs of the old Marathon's apps
	problems []Problem
}

// buildSnapshot merges Perigee's services and the old Marathon's apps. It modifies neither.
func buildSnapshot(variants []variant, old []app, ownerOf func(string) string) *snapshot {
	b := &builder{ownerOf: ownerOf, used: servicePorts{}, entries: map[string]*entry{}, inOld: map[string]bool{}}
	for _, a := range old {
		b.used.reserve(&a)
		b.entries[a.ID], b.inOld[a.ID] = &entry{app: a, source: "marathon"}, true
	}
	parts := b.translate(variants)
	for _, id := range slices.Sorted(maps.Keys(parts)) {
		b.add(id, parts[id])
	}
	b.reportSharedPorts(parts)
	s := &snapshot{byJob: map[string]string{}, replaced: make(chan struct{})}
	for _, id := range slices.Sorted(maps.Keys(b.entries)) {
		e := b.entries[id]
		if ownerOf != nil {
			e.owner = ownerOf(id)
		}
		e.json, _ = json.Marshal(&e.app) // JSON can represent all of its fields
		s.entries = append(s.entries, e)
	}
	s.byName = b.indexNames(s.entries, parts)
	s.problems = slices.Compact(b.problems)
	for _, p := range slices.Backward(s.problems) {
		s.byJob[p.Job] = p.Message
	}
	return s
}

func (b *builder) report(job, format string, args ...any) {
	b.problems = append(b.problems, Problem{job, fmt.Sprintf(format, args...)})
}

// reportSharedPorts reports jobs whose service port another app of the same marathon-lb has. Marathon rejects those,
// since HAProxy would split the connections between both apps.
func (b *builder) reportSharedPorts(parts map[string][]part) {
	apps := map[string][]string{}
	for _, id := range slices.Sorted(maps.Keys(b.entries)) {
		e, ports := b.entries[id], servicePorts{}
		if group := e.Labels["HAPROXY_GROUP"]; group != "" && e.Labels[deploymentGroupLabel] == "" {
			ports.reserve(&e.app)
			delete(ports, 0)
			for port := range ports {
				listener := fmt.Sprintf("%d in the group %q", port, group)
				apps[listener] = append(apps[listener], id)
			}
		}
	}
	for _, listener := range slices.Sorted(maps.Keys(apps)) {
		for _, id := range apps[listener] {
			if len(apps[listener]) > 1 && len(parts[id]) > 0 {
				b.report(parts[id][0].job, "another app has the service port %s: change marathon.port.N.service",
					listener)
			}
		}
	}
}

// translate returns the variants that may be listed, by the ID of their app.
func (b *builder) translate(variants []variant) map[string][]part {
	parts := map[string][]part{}
	for _, v := range variants {
		if err := checkClaims(b.ownerOf, v.spec); err != nil {
			b.report(v.spec.Job, "it is not listed: %v", err)
			continue
		}
		a, err := v.toApp()
		if err != nil {
			b.report(v.spec.Job, "%v", err)
		}
		b.used.reserve(&a)
		parts[a.ID] = append(parts[a.ID], part{a, v.spec.Job})
	}
	return parts
}

// add lists the parts of one app. The old Marathon's definition applies for as long as it runs tasks.
func (b *builder) add(id string, parts []part) {
	e := b.entries[id]
	switch {
	case e == nil || !e.hasRunningTasks():
		e = &entry{app: chooseDefinition(parts), source: "perigee"}
		b.entries[id] = e
	case e.hasTaskAddresses():
		b.report(parts[0].job, "its tasks are not listed until %s is scaled to 0 in Marathon, where it has a "+
			"container network", id)
		return
	default:
		e.app, e.source = forJoining(e.app), "both"
	}
	for _, p := range parts {
		if !e.join(p) {
			b.report(p.job, "tasks are not listed, because they lack a port that the other tasks of %s have: "+
				"give the job the same ports", id)
		}
	}
	if e.source != "perigee" {
		return
	}
	if !b.used.assign(&e.app) {
		b.report(parts[0].job, "no service port is free for %s: set the label marathon.port.N.service", id)
	}
	for _, p := range *e.portList() {
		e.Ports = append(e.Ports, p.service())
	}
}
