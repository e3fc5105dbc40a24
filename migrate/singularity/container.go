package singularity

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

type container struct {
	Type   string `json:"type"`
	Docker struct {
		Image         string            `json:"image"`
		Network       string            `json:"network"`
		Privileged    bool              `json:"privileged"`
		Ports         []portMapping     `json:"portMappings"`
		Parameters    []pair            `json:"dockerParameters"`
		OldParameters map[string]string `json:"parameters"`
	} `json:"docker"`
	Mesos struct {
		Image struct {
			Docker struct {
				Name string `json:"name"`
			} `json:"docker"`
		} `json:"image"`
	} `json:"mesos"`
	Volumes  []volume `json:"volumes"`
	Networks []struct {
		Name string `json:"name"`
	} `json:"networkInfos"`
}

type volume struct {
	Host      string         `json:"hostPath"`
	Container string         `json:"containerPath"`
	Mode      string         `json:"mode"`
	Source    map[string]any `json:"source"`
}

func (c *container) isDocker() bool { return c.Type != "MESOS" && c.Docker.Image != "" }

func (t *translation) setContainer() {
	const networkAt = "containerInfo.docker.network"
	s, c := t.Spec, &t.Container
	checkEnum(t.Job, "containerInfo.type", c.Type, "DOCKER", "MESOS")
	s.Image, s.Privileged = cmp.Or(c.Docker.Image, c.Mesos.Image.Docker.Name), c.Docker.Privileged
	t.setNetwork(networkAt, c.Docker.Network)
	for i, v := range c.Volumes {
		if t.CustomExecutor != "" { // as in its docker.sh
			v.Host = cmp.Or(v.Host, v.Container)
		}
		if len(v.Source) == 0 { // the schema reports the others
			t.addVolume(fmt.Sprintf("containerInfo.volumes[%d]", i), v)
		}
	}
	t.applyParameters()
	for i, network := range c.Networks {
		t.JoinNetwork(fmt.Sprintf("containerInfo.networkInfos[%d].name", i), network.Name)
	}
	if s.Network == api.NetworkNone {
		t.AddNote(migrate.Decide, networkAt,
			"`network: none` needs executors that run as root, and a service with it has no ports")
	}
}

func (t *translation) setNetwork(at, name string) {
	checkEnum(t.Job, at, strings.ToUpper(name), "HOST", "BRIDGE", "NONE")
	t.Spec.Network, t.Spec.NetworkName = "", ""
	if n := api.Network(strings.ToLower(name)); n == api.NetworkBridge || n == api.NetworkNone {
		t.Spec.Network = n
	}
}

func (t *translation) addVolume(at string, v volume) {
	mode := strings.ToUpper(v.Mode)
	checkEnum(t.Job, at+".mode", mode, "RO", "RW")
	out := api.Volume{Path: path.Clean(t.fill(v.Container)), Host: path.Clean(t.fill(v.Host)), ReadOnly: mode != "RW"}
	switch {
	case t.Spec.Image == "" || !path.IsAbs(out.Path):
		t.AddNote(migrate.Missing, at, "a volume needs an image and an absolute path: use the agent's path directly")
	case strings.Contains(out.Path+out.Host, "$"):
		t.AddNote(migrate.Missing, at, "all tasks have the same volumes: mount the parent directory")
	case out.Host == "/":
		t.AddNote(migrate.Missing, at, migrate.RootVolumeDetail)
	case path.IsAbs(out.Host):
		t.Spec.Volumes = append(t.Spec.Volumes, out)
	case v.Host == "":
		t.Spec.Volumes = append(t.Spec.Volumes, api.Volume{Path: out.Path})
		t.AddNote(migrate.Changed, at, migrate.ScratchDetail, out.Path)
	default:
		t.AddNote(migrate.Missing, at, "%q is a named volume or a part of the sandbox: "+
			"use an absolute path of the agent, or $MESOS_SANDBOX", v.Host)
	}
}
