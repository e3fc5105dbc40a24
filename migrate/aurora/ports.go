package aurora

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// healthPort is the port that Thermos checks.
const healthPort = "health"

var portTemplate = lazyregexp.New(`\{\{\s*thermos\.ports\[([^]{}]+)\]\s*\}\}`)

// portsIn returns the ports that a command line names.
func portsIn(command string) (names []string) {
	for _, match := range portTemplate().FindAllStringSubmatch(command, -1) {
		names = append(names, match[1])
	}
	return names
}

// isStatic reports whether a resolved port is a number instead of a name.
func isStatic(port string) bool {
	_, err := strconv.Atoi(port)
	return err == nil
}

// resolve resolves a name through the portmap, to another name or a number. The announcer may be nil.
func (a *announcer) resolve(name string) string {
	if a == nil {
		return name
	}
	for range a.Map { // bounded, in case the aliases form a cycle
		name = cmp.Or(a.Map[name], name)
	}
	return name
}

func (t *translator) resolvePort(name string) string { return t.thermos.Announce.resolve(name) }

// primaryPort returns Aurora's name of the port that clients use.
func (t *translator) primaryPort() string {
	if a := t.thermos.Announce; a != nil && a.Port != "" {
		return a.Port
	}
	return "http"
}

// setPorts names and orders the ports: the primary port first, and the health port last.
func (t *translator) setPorts() {
	old := slices.Clone(t.task.Ports)
	for _, r := range t.task.Resources {
		if r.Port != "" {
			old = append(old, r.Port)
		}
	}
	if a := t.thermos.Announce; a != nil {
		old = append(old, slices.DeleteFunc(slices.Collect(maps.Keys(a.Map)),
			func(name string) bool { return !isStatic(a.Map[name]) })...)
	}
	rank := map[string]int{healthPort: 1, t.resolvePort(t.primaryPort()): -1, t.primaryPort(): -1}
	slices.SortFunc(old, func(a, b string) int { return cmp.Or(cmp.Compare(rank[a], rank[b]), cmp.Compare(a, b)) })
	t.ports = map[string]string{}
	for _, name := range old {
		t.addPort(name)
	}
}

// addPort adds a port to the job, unless it has it under any name.
func (t *translator) addPort(old string) {
	target, taken := t.resolvePort(old), map[string]bool{}
	if t.ports[target] != "" {
		return
	}
	for _, name := range t.Spec.Ports {
		taken[name] = true
	}
	name := processName(old, taken) // port names follow the same rules
	t.ports[target], t.Spec.Ports = name, append(t.Spec.Ports, name)
	if n, err := strconv.Atoi(target); err == nil {
		migrate.Put(&t.Spec.PortMappings, name, api.PortMapping{Host: n})
		t.AddNote(migrate.Decide, "port "+old, "is always %d. Unlike in Aurora, agents must offer it: add it to "+
			"their ports resource, or remove the number and use the port's variable", n)
	}
}

// portExpr returns the shell text for a port: its variable, or its number if that is fixed.
func (t *translator) portExpr(old string) string {
	target := t.resolvePort(old)
	if isStatic(target) {
		return target
	}
	if t.ports[target] == "" {
		t.addPort(target)
		t.AddNote(migrate.Decide, "{{thermos.ports["+old+"]}}", "had no value, because Aurora assigns only ports "+
			"that a process or the announcer names. The job has the port now: check that a process listens on it")
	}
	return "$PORT_" + strings.ToUpper(strings.ReplaceAll(t.ports[target], "-", "_"))
}
