package singularity

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// applyParameters translates the options of `docker run`.
func (t *translation) applyParameters() {
	docker := &t.Container.Docker
	for i, p := range pairsOr(docker.Parameters, docker.OldParameters) {
		at := fmt.Sprintf("containerInfo.docker.dockerParameters[%d] (%s)", i, p.Key)
		if len(docker.Parameters) == 0 {
			at = "containerInfo.docker.parameters." + p.Key
		}
		t.applyParameter(at, migrate.DockerOptionName(p.Key), p.Value)
	}
}

func (t *translation) applyParameter(at, option, text string) {
	switch name, value, isPair := strings.Cut(text, "="); {
	case option == "env" && isPair:
		migrate.Put(&t.dockerEnv, name, value)
	case option == "label":
		t.addLabel(at, name, value)
	case option == "network" && api.CheckNetworkName(strings.ToLower(text)) == nil:
		t.JoinNetwork(at, text)
	case option == "network":
		t.setNetwork(at, text)
	case option == "volume":
		host, rest, hasHost := strings.Cut(text, ":")
		if !hasHost {
			host, rest = "", text
		}
		inside, mode, _ := strings.Cut(rest, ":")
		t.addVolume(at, volume{Host: host, Container: inside, Mode: cmp.Or(mode, "RW")})
	default:
		t.docker.Set(at, option, text)
	}
}

func (t *translation) stop() *api.Stop {
	t.Spec.Stop = cmp.Or(t.Spec.Stop, new(api.Stop))
	return t.Spec.Stop
}
