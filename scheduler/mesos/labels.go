package mesos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	mesos "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
)

// jobLabel names the job of a task or container, for log shippers.
const jobLabel = "perigee.job"

// storedRequestPrefix begins the labels in which Singularity's API keeps its clients' requests.
const storedRequestPrefix = "singularity.sent."

// routingPrefixes begin the names of labels that routers and service registries act on, in lower case: those of
// marathon-lb, Bamboo, DC/OS, Consul's bridges, Caddy, Docker Flow, Interlock, and Docker itself.
var routingPrefixes = []string{
	"haproxy_", "bamboo_", "vip_", "dcos_service_", "consul", "overridetaskname", "caddy", "com.df.", "interlock.",
	"com.docker.",
}

// RouteCheck returns why a service may not have labels that route traffic, or nil if it may.
type RouteCheck func(*api.Spec) error

func isRoutingLabel(name, value string) bool {
	lower := strings.ToLower(name)
	return isTraefikLabel(name) ||
		strings.HasPrefix(name, "SERVICE_") || // Registrator
		slices.ContainsFunc(routingPrefixes, func(prefix string) bool { return strings.HasPrefix(lower, prefix) }) ||
		lower == "tags" && (isTraefikLabel(value) || strings.Contains(value, "urlprefix-")) // through Consul
}

// IsRouted reports whether a job is a service with labels that route traffic.
func IsRouted(kind api.Kind, labels map[string]string) bool {
	if kind != api.KindService {
		return false
	}
	for name, value := range labels {
		if isRoutingLabel(name, value) {
			return true
		}
	}
	return false
}

// looksSecret judges a routing label by the last part of its name, since the others include the names of routers.
func looksSecret(name, value string, routes bool) bool {
	if routes {
		if strings.HasSuffix(strings.ToLower(name), "auth.users") { // hashes of passwords
			return true
		}
		name = name[strings.LastIndexByte(name, '.')+1:]
	}
	return secret.MaskValue(name, value) != value
}

// publicLabels returns the labels of a service that Mesos and Docker may get, and a warning for the others. The routing
// labels go together or not at all: a router without its middleware could lack its authentication. mayRoute may be nil.
func publicLabels(spec *api.Spec, mayRoute RouteCheck) (labels map[string]string, warnings []string) {
	const withheld = "labels: Mesos and Docker do not get "
	labels = map[string]string{}
	var routing []string
	var obstacle error
	for _, name := range slices.Sorted(maps.Keys(spec.Labels)) {
		value := spec.Labels[name]
		switch routes := isRoutingLabel(name, value); {
		case strings.HasPrefix(name, storedRequestPrefix):
		case routes:
			routing = append(routing, name)
			if looksSecret(name, value, routes) {
				obstacle = fmt.Errorf("%q looks like a secret: move it to the router's own configuration", name)
			}
		case looksSecret(name, value, routes):
			warnings = append(warnings, fmt.Sprintf(withheld+"%q, which looks like a secret", strict.Shorten(name)))
		default:
			labels[name] = value
		}
	}
	if len(routing) > 0 && obstacle == nil && mayRoute != nil {
		obstacle = mayRoute(spec)
	}
	if obstacle != nil {
		return labels, append(warnings, fmt.Sprintf(withheld+"the labels that route traffic, such as %q: %v",
			strict.Shorten(routing[0]), obstacle))
	}
	for _, name := range routing {
		labels[name] = spec.Labels[name]
	}
	return labels, warnings
}

// LabelWarnings says which labels of a service its tasks will not carry, and why.
func LabelWarnings(spec *api.Spec, mayRoute RouteCheck) []string {
	if spec.Kind != api.KindService {
		return nil
	}
	labels, withheld := publicLabels(spec, mayRoute)
	_, unbound := forMesosProvider(labels, spec)
	return append(withheld, unbound...)
}

func mesosLabels(labels map[string]string) *mesos.Labels {
	list := make([]mesos.Label, 0, len(labels))
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		list = append(list, mesos.Label{Key: name, Value: new(labels[name])})
	}
	return &mesos.Labels{Labels: list}
}

// labelParameters leaves out the names that `docker run` would reject or misread.
func labelParameters(labels map[string]string) (parameters []mesos.Parameter) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		if !strings.ContainsFunc(name, func(r rune) bool { return r == '=' || unicode.IsSpace(r) }) {
			parameters = append(parameters, mesos.Parameter{Key: "label", Value: name + "=" + labels[name]})
		}
	}
	return parameters
}
