package dockerrun

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Facts are the probe's observations, by name.
type Facts map[string]string

// Observation is the result of one run of the probe.
type Observation struct {
	Start Facts
	End   Facts // after the line "ready", and the exit status
}

// containerID matches the random host names of Docker and Mesos.
var containerID = regexp.MustCompile(`\b([0-9a-f]{8}(-[0-9a-f]{4}){3}-)?[0-9a-f]{12}\b`)

// Parse reads the probe's output.
func Parse(output string, exitStatus int) Observation {
	o := Observation{Facts{}, Facts{"exit status": fmt.Sprint(exitStatus)}}
	facts := o.Start
	for line := range strings.Lines(output) {
		if strings.HasPrefix(line, "host") || strings.HasPrefix(line, "env HOSTNAME\t") {
			line = containerID.ReplaceAllString(line, "CONTAINER")
		}
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		facts[name] = value
		if name == "ready" {
			facts = o.End
		}
	}
	return o
}

const absent = "(absent)"

func (f Facts) get(name string) string {
	if value, ok := f[name]; ok {
		return value
	}
	return absent
}

// A mismatch is a fact that differs.
type mismatch struct {
	*Scenario
	name, docker, here string
}

// is reports whether the fact has one of these names. A trailing * matches any rest.
func (m mismatch) is(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		prefix, isPattern := strings.CutSuffix(name, "*")
		return m.name == name || isPattern && strings.HasPrefix(m.name, prefix)
	})
}

func (m mismatch) adds(names ...string) bool  { return m.docker == absent && m.is(names...) }
func (m mismatch) lacks(names ...string) bool { return m.here == absent && m.is(names...) }

// Compare describes the facts that differ, except for the intended differences.
func (s *Scenario) Compare(docker, here Facts) (unintended []string) {
	all := maps.Clone(docker)
	maps.Copy(all, here)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := mismatch{s, name, docker.get(name), here.get(name)}
		if m.docker != m.here && !slices.ContainsFunc(differences, func(d difference) bool { return d.allows(m) }) {
			unintended = append(unintended, fmt.Sprintf("%s: %s with docker run, but %s here", name, m.docker, m.here))
		}
	}
	return unintended
}
