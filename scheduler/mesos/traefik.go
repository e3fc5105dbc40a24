package mesos

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// firstPortPlaceholder is replaced by Traefik's Mesos provider with the name of the task's first port.
const firstPortPlaceholder = "__mesos_portname__"

// isTraefikLabel matches anywhere in the name, as Traefik's Mesos provider does.
func isTraefikLabel(name string) bool { return strings.Contains(strings.ToLower(name), "traefik") }

// traefikObject is a router, service or middleware.
type traefikObject struct{ protocol, kind, name string }

const (
	traefikRouters      = "routers"
	traefikServices     = "services"
	traefikMiddlewares  = "middlewares"
	traefikServerPort   = "loadbalancer.server.port"
	traefikServerScheme = "loadbalancer.server.scheme"
)

var traefikLabel = lazyregexp.New(`(?i)^traefik\.(http|tcp|udp)\.(routers|services|middlewares)\.([^.]+)\.(.+)$`)

// traefikObjects has the options of each object.
type traefikObjects map[traefikObject]map[string]string

// parseTraefikLabels separates the labels that define objects from the others.
func parseTraefikLabels(labels map[string]string) (objects traefikObjects, others map[string]string) {
	objects, others = traefikObjects{}, map[string]string{}
	for name, value := range labels {
		m := traefikLabel().FindStringSubmatch(name)
		if m == nil {
			others[name] = value
			continue
		}
		o, option := traefikObject{strings.ToLower(m[1]), strings.ToLower(m[2]), m[3]}, m[4]
		if lower := strings.ToLower(option); slices.Contains(
			[]string{"service", "middlewares", "chain.middlewares", traefikServerPort, traefikServerScheme}, lower) {
			option = lower
		}
		if objects[o] == nil {
			objects[o] = map[string]string{}
		}
		objects[o][option] = value
	}
	return objects, others
}

// addTo writes the objects as labels.
func (objects traefikObjects) addTo(labels map[string]string) map[string]string {
	for o, options := range objects {
		for option, value := range options {
			labels[strings.Join([]string{"traefik", o.protocol, o.kind, o.name, option}, ".")] = value
		}
	}
	return labels
}

// sorted returns the objects of a kind.
func (objects traefikObjects) sorted(kind string) []traefikObject {
	all := slices.DeleteFunc(slices.Collect(maps.Keys(objects)), func(o traefikObject) bool { return o.kind != kind })
	slices.SortFunc(all, func(a, b traefikObject) int {
		return cmp.Or(cmp.Compare(a.protocol, b.protocol), cmp.Compare(a.name, b.name))
	})
	return all
}

// qualifyTraefikNames appends a suffix to the names of the objects that a job defines. Traefik has one namespace for
// all tasks: it merges services of the same name, and drops routers and middlewares of the same name. The Mesos
// provider makes a service of each port, so without the suffix, all jobs with a port "http" would get each other's
// requests.
func qualifyTraefikNames(labels map[string]string, ports []string, suffix string) map[string]string {
	objects, others := parseTraefikLabels(labels)
	qualify := func(protocol, kind, reference string) string {
		name, provider, _ := strings.Cut(strings.TrimSpace(reference), "@")
		isOwn := objects[traefikObject{protocol, kind, name}] != nil ||
			kind == traefikServices && slices.Contains(ports, name)
		if !isOwn || name == firstPortPlaceholder || !slices.Contains([]string{"", "mesos", "docker"}, provider) {
			return reference
		}
		return name + suffix
	}
	qualified := traefikObjects{}
	for o, options := range objects {
		for option, value := range options {
			switch option {
			case "service":
				options[option] = qualify(o.protocol, traefikServices, value)
			case "middlewares", "chain.middlewares":
				references := strings.Split(value, ",")
				for i, reference := range references {
					references[i] = qualify(o.protocol, traefikMiddlewares, reference)
				}
				options[option] = strings.Join(references, ",")
			}
		}
		qualified[traefikObject{o.protocol, o.kind, qualify(o.protocol, o.kind, o.name)}] = options
	}
	return qualified.addTo(others)
}

// forMesosProvider rewrites labels in the style of Traefik's other providers. The Mesos provider ignores
// traefik.enable, finds servers only for a service with the name of a port, and gives a router without a service that
// of any other task. Routers that have no port are left out, with a warning.
func forMesosProvider(labels map[string]string, spec *api.Spec) (rewritten map[string]string, warnings []string) {
	objects, others := parseTraefikLabels(labels)
	for name, value := range others {
		if enabled, err := strconv.ParseBool(value); strings.EqualFold(name, "traefik.enable") && err == nil && !enabled {
			return withoutTraefikLabels(others), nil
		}
	}
	services, renamed := objects.sorted(traefikServices), map[traefikObject]string{}
	for _, service := range services {
		if objects[service][traefikServerScheme] == "http" { // the default; the provider would add an empty server
			delete(objects[service], traefikServerScheme)
		}
	}
	for _, router := range objects.sorted(traefikRouters) {
		service := traefikObject{router.protocol, traefikServices, objects[router]["service"]}
		candidates := slices.DeleteFunc(slices.Clone(services),
			func(s traefikObject) bool { return s.protocol != router.protocol })
		if service.name == "" && len(candidates) == 1 {
			service = candidates[0]
		}
		port, err := renamed[service], error(nil)
		if port == "" {
			port, err = objects.bindToPort(service, spec)
		}
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("labels: Traefik's Mesos provider does not get the router %q: %v",
				strict.Shorten(router.name), err))
			delete(objects, router)
			continue
		}
		renamed[service], objects[router]["service"] = port, port
	}
	hasRouters := len(objects.sorted(traefikRouters)) > 0
	if !hasRouters && len(warnings) > 0 { // the provider would make a default router for the remaining labels
		return withoutTraefikLabels(others), warnings
	}
	return objects.addTo(others), warnings
}

func withoutTraefikLabels(labels map[string]string) map[string]string {
	maps.DeleteFunc(labels, func(name, _ string) bool { return isTraefikLabel(name) })
	return labels
}

// bindToPort renames a service after the port that it stands for, and returns the new name. The name of service is ""
// for a router that names none.
func (objects traefikObjects) bindToPort(service traefikObject, spec *api.Spec) (string, error) {
	if service.name == firstPortPlaceholder || strings.Contains(service.name, "@") {
		return service.name, nil
	}
	options, port := objects[service], service.name
	isPort := slices.Contains(spec.Ports, port)
	named := slices.IndexFunc(spec.Ports, func(name string) bool {
		mapping := spec.PortMappings[name]
		return (!isPort || name == port) && slices.Contains([]string{
			strconv.Itoa(cmp.Or(mapping.Container, mapping.Host)),
			"name:" + name, fmt.Sprint("index:", slices.Index(spec.Ports, name)), // for the Marathon provider
		}, options[traefikServerPort])
	})
	switch {
	case len(spec.Ports) == 0:
		return "", fmt.Errorf("%s has no ports", spec.Job)
	case named >= 0:
		port = spec.Ports[named]
		delete(options, traefikServerPort) // the provider would use it with the agent's address
	case options[traefikServerPort] != "":
		return "", fmt.Errorf("%s is %s, which is no container port or fixed port of the job: add it to ports, "+
			"or remove the label", traefikServerPort, strict.Shorten(options[traefikServerPort]))
	case isPort:
	case len(spec.Ports) == 1 && (options != nil || service.name == ""):
		port = spec.Ports[0]
	default:
		return "", fmt.Errorf("set its service to the name of a port: %s", strings.Join(spec.Ports, ", "))
	}
	if target := (traefikObject{service.protocol, traefikServices, port}); options != nil && target != service {
		if objects[target] != nil {
			return "", fmt.Errorf("the port %s has another service already: use that one", port)
		}
		objects[target] = options
		delete(objects, service)
	}
	return port, nil
}
