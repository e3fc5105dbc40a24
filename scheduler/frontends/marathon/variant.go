package marathon

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	migrate "github.com/perigee-sched/perigee/migrate/marathon"
	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// variant is one version of a service, with those of its instances that serve. An app has one definition, but may have
// several variants, whose labels and ports differ.
type variant struct {
	spec      *api.Spec // with defaults
	createdAt time.Time
	instances []discovery.Instance
}

// id returns the ID of the app. As in Marathon, the leading slash is optional.
func (v variant) id() string { return absoluteID(v.spec.Labels[migrate.IDLabel]) }

func absoluteID(id string) string { return "/" + strings.TrimPrefix(id, "/") }

// toApp translates the variant. With an error, the app is still usable, but lacks a service port.
func (v variant) toApp() (app, error) {
	a := app{
		ID: v.id(), Labels: maps.Clone(v.spec.Labels), HealthChecks: healthChecksOf(v.spec), Tasks: v.tasks(),
		VersionInfo: versionInfo{v.createdAt.UTC().Format(timeFormat)},
		Container:   container{Docker: docker{Image: familiarImage(v.spec.Image)}}, Env: bambooEnvOf(v.spec.Env),
	}
	maps.DeleteFunc(a.Labels, func(name, _ string) bool {
		return name == migrate.IDLabel || strings.HasPrefix(name, migrate.PortPrefix)
	})
	ports, err := portsOf(v.spec)
	if v.spec.NetworkMode() == api.NetworkBridge {
		a.Networks, a.Container.PortMappings = []network{{Mode: "container/bridge"}}, ports
	} else {
		a.Networks, a.PortDefinitions = []network{{Mode: "host"}}, ports
	}
	return a, err
}

// familiarImage returns an image as an app's definition has it, without the digest and the default registry that a
// deploy adds. Only an image without a tag keeps its digest.
func familiarImage(image string) string {
	if name, _, _ := strings.Cut(image, "@"); strings.Contains(path.Base(name), ":") {
		image = name
	}
	if name, ok := strings.CutPrefix(image, "docker.io/"); ok {
		return strings.TrimPrefix(name, "library/")
	}
	return image
}

func (v variant) tasks() []task {
	id, tasks := v.id(), make([]task, len(v.instances))
	for i, in := range v.instances {
		ports := make([]int, len(v.spec.Ports))
		for j, name := range v.spec.Ports {
			ports[j] = int(in.Ports[name])
		}
		tasks[i] = task{ID: in.Task, AppID: id, Host: in.Host, Ports: ports, State: taskRunning,
			StartedAt: in.ReadyAt.Format(timeFormat)}
	}
	return tasks
}

// portsOf never sets hostPort: Prometheus would use it for the tasks of all variants.
func portsOf(spec *api.Spec) (ports []port, err error) {
	ports = make([]port, len(spec.Ports))
	for i, name := range spec.Ports {
		service, invalid := servicePortOf(spec, i)
		err = cmp.Or(err, invalid)
		m := spec.PortMappings[name]
		ports[i] = port{
			Name: cmp.Or(spec.Labels[migrate.PortNameLabel(i)], name), Protocol: strings.Join(m.Protocols(), ","),
			Labels: labelsBelow(spec.Labels, migrate.PortLabelPrefix(i)),
		}
		if spec.NetworkMode() == api.NetworkBridge {
			ports[i].ServicePort, ports[i].ContainerPort = service, &m.Container
		} else {
			ports[i].Port = cmp.Or(service, m.Host) // as with requirePorts
		}
	}
	return ports, err
}

func servicePortOf(spec *api.Spec, i int) (int, error) {
	label := migrate.ServicePortLabel(i)
	n, err := strconv.ParseUint(cmp.Or(spec.Labels[label], "0"), 10, 16)
	if err != nil {
		return 0, fmt.Errorf("label %s is ignored: %q is not a port from 1 to 65535", label, spec.Labels[label])
	}
	return int(n), nil
}

func labelsBelow(labels map[string]string, prefix string) map[string]string {
	below := map[string]string{}
	for name, value := range labels {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			below[rest] = value
		}
	}
	return below
}

func healthChecksOf(spec *api.Spec) []healthCheck {
	h := cmp.Or(spec.Health, spec.Ready.Check())
	if h == nil {
		return []healthCheck{}
	}
	seconds := func(d api.Duration) int { return int(math.Ceil(d.Std().Seconds())) }
	index := func(name string) *int { i := slices.Index(spec.Ports, name); return &i }
	c := healthCheck{Protocol: "COMMAND", GracePeriodSeconds: seconds(h.Startup), IntervalSeconds: seconds(h.Interval),
		TimeoutSeconds: seconds(h.Timeout), MaxConsecutiveFailures: h.Failures}
	switch {
	case h.PortNumber() != 0: // it is not published, so HAProxy cannot repeat the check
	case h.TCP != nil, h.GRPC != nil:
		c.Protocol, c.PortIndex = "MESOS_TCP", index(h.Port())
	case h.HTTP == nil:
	case len(h.HTTP.Headers) > 0 || secret.MaskText(h.HTTP.Path) != h.HTTP.Path:
		// HAProxy repeats the check, and would fail it without the headers or the secret.
		c.Protocol, c.PortIndex = "MESOS_TCP", index(h.HTTP.Port)
	default:
		c.Protocol = "MESOS_" + strings.ToUpper(cmp.Or(h.HTTP.Scheme, "http"))
		c.PortIndex, c.Path = index(h.HTTP.Port), h.HTTP.Path
		if *c.PortIndex == 0 { // Bamboo checks the first port, and knows only the older name of the protocol
			forBamboo := c
			forBamboo.Protocol = strings.TrimPrefix(c.Protocol, "MESOS_")
			return []healthCheck{c, forBamboo} // marathon-lb takes the first
		}
	}
	return []healthCheck{c}
}
