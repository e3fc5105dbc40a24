package aurora

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// addDockerParameters translates options of `docker run`.
func (t *translator) addDockerParameters(parameters []pair) {
	run := &migrate.DockerRun{Job: t.Job}
	for _, isPublish := range []bool{false, true} { // ports depend on the network
		for _, p := range parameters {
			if isPublish != (migrate.DockerOptionName(p.Name) == "publish") {
				continue
			}
			if err := t.addDockerParameter(run, p.Name, p.Value); err != nil {
				t.AddNote(migrate.Missing, "docker parameter "+p.Name, "%q is left out: %v", p.Value, err)
			}
		}
	}
	run.Finish()
	if s := t.Spec; s.Privileged || len(s.Capabilities)+len(s.Devices) > 0 {
		t.AddNote(migrate.Decide, "privileges", "an operator must allow them for the team, in images.privileges")
	}
}

func (t *translator) addDockerParameter(run *migrate.DockerRun, name, value string) error {
	s := t.Spec
	switch migrate.DockerOptionName(name) {
	case "volume":
		return t.addDockerVolume(value)
	case "env":
		t.addDockerEnv(value)
	case "label":
		key, text, _ := strings.Cut(value, "=")
		migrate.Put(&s.Labels, key, text)
		t.AddNote(migrate.Changed, "docker parameter "+name, migrate.LabelDetail)
	case "network":
		return t.setDockerNetwork("docker parameter "+name, value)
	case "publish":
		return t.publishPort(value)
	default:
		run.Set("docker parameter "+name, name, value)
	}
	return nil
}

// addDockerEnv adds its own notes, which omit the value, since that may be a secret.
func (t *translator) addDockerEnv(text string) {
	name, value, hasValue := strings.Cut(text, "=")
	if err := api.CheckVariable(name); err != nil {
		t.AddNote(migrate.Decide, "docker parameter env", "%s is left out: %v", name, err)
	} else if !hasValue {
		t.AddNote(migrate.Decide, "docker parameter env", "%s had its value from the agent: set it in env", name)
	} else {
		migrate.Put(&t.Spec.Env, name, value)
	}
}

func (t *translator) addDockerVolume(text string) error {
	host, rest, ok := strings.Cut(text, ":")
	if !ok {
		t.addVolume("", text, false)
		return nil
	}
	if !strings.HasPrefix(host, "/") {
		return errors.New("there are no named volumes: add a directory of the agent to volumes")
	}
	path, options, _ := strings.Cut(rest, ":")
	t.addVolume(host, path, slices.Contains(strings.Split(options, ","), "ro"))
	if options != "" && options != "ro" && options != "rw" {
		t.AddNote(migrate.Missing, "volume "+path, "had the options %s, and only ro and rw are carried over", options)
	}
	return nil
}

func (t *translator) setDockerNetwork(at, name string) error {
	switch name {
	case "host":
		t.Spec.Network = ""
	case "bridge", "default":
		t.Spec.Network = api.NetworkBridge
	case "none":
		t.Spec.Network = api.NetworkNone
	default:
		if api.CheckNetworkName(name) != nil {
			return errors.New("the job has the agent's network: set network to bridge or none if it must not")
		}
		t.JoinNetwork(at, name)
	}
	return nil
}

var publishedPort = lazyregexp.New(`^(?:(?:0\.0\.0\.0:)?(\d{0,5}):)?(\d{1,5})(?:/tcp|/(udp))?$`)

func (t *translator) publishPort(text string) error {
	s, match := t.Spec, publishedPort().FindStringSubmatch(text)
	if s.Network != api.NetworkBridge {
		t.AddNote(migrate.Decide, "docker parameter publish", "%s is left out, because ports are published only in "+
			"a bridge network, and Aurora's default is the agent's: add it to ports if the job needs it", text)
		return nil
	}
	if match == nil {
		return errors.New("only [HOST_PORT:]PORT[/udp] is translated: add each port to ports")
	}
	m := api.PortMapping{Protocol: api.Protocol(match[3])}
	m.Host, _ = strconv.Atoi(match[1]) // 0 without one
	m.Container, _ = strconv.Atoi(match[2])
	name := cmp.Or(t.ports[match[2]], "port-"+match[2])
	switch old, exists := s.PortMappings[name]; {
	case !exists:
		s.Ports = append(s.Ports, name)
	case old.Container == 0: // a static port of the announcer
	case old.Host != m.Host:
		return fmt.Errorf("port %d is published already, and gets one port of the agent", m.Container)
	case old.Protocol != m.Protocol:
		m.Protocol = api.ProtocolBoth
	}
	migrate.Put(&s.PortMappings, name, m)
	if m.Host != 0 {
		t.AddNote(migrate.Decide, "docker parameter publish",
			"agents must offer port %d: add it to their ports resource, or remove the number", m.Host)
	}
	return nil
}
