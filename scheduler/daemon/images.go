package daemon

import (
	"cmp"
	"fmt"
	"log/slog"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/verify/mirror"
	"github.com/perigee-sched/perigee/scheduler/verify/registry"
)

// architectures maps uname's names of architectures to the ones that Go and Docker use.
var architectures = map[string]string{"x86_64": "amd64", "aarch64": "arm64", "ppc64le": "ppc64le", "s390x": "s390x"}

// openImages returns the client for image registries, opens the mirror if there is one, and sets the logins of agents.
// Agents run images with the executor inside, so they must match its architecture.
func (p *process) openImages() (*registry.Client, error) {
	clusterLogins, err := p.loadLogins("images.logins", p.Config.Images.Logins)
	if err != nil {
		return nil, err
	}
	images := registry.New(registry.Options{Architecture: architectures[p.machine], Transport: p.egressTransport(),
		Local: p.LocalImage, Insecure: strict.Split(p.Config.Images.InsecureRegistries),
		Login: func(job, host string) registry.Login {
			return cmp.Or(registry.ParseLogin(p.teamLogin(job, host)), clusterLogins()[host])
		}})
	p.mesos.Logins = images.DockerConfig
	if p.Config.Images.Mirror == "" {
		return images, nil
	}
	return images, p.openMirror(images, clusterLogins)
}

func (p *process) openMirror(images *registry.Client, clusterLogins func() registry.Logins) error {
	c := p.Config.Images
	host := api.ImageRegistry(c.Mirror)
	pushLogins, err := p.loadLogins("images.mirror_login", c.MirrorLogin)
	if err != nil {
		return err
	}
	if _, ok := pushLogins()[host]; !ok && c.MirrorLogin != "" {
		return fmt.Errorf("images.mirror_login has no login for %s: `skopeo login --authfile %s %s` adds one",
			host, c.MirrorLogin, host)
	}
	p.mirror = mirror.New(mirror.Options{Prefix: c.Mirror, Images: images, Log: p.Log.With("part", "mirror"),
		PushLogin: func() registry.Login { return pushLogins()[host] },
		// The operator's login comes first: a team's login for the same registry may cover only its originals.
		PullLogin: func(job string) registry.Login { return cmp.Or(clusterLogins()[host], images.Login(job, host)) },
	})
	p.mesos.Logins = p.mirror.DockerConfig
	return nil
}

// OpenMirror returns the mirror that a scheduler with this configuration has, without the logins of teams.
func OpenMirror(c *config.Server, log *slog.Logger) (*mirror.Mirror, error) {
	p := &process{Options: Options{Config: c, Log: log}}
	_, err := p.openImages()
	return p.mirror, err
}

// loadLogins returns a function for the current logins in a file. path may be "".
func (p *process) loadLogins(setting, path string) (func() registry.Logins, error) {
	if path == "" {
		return func() registry.Logins { return nil }, nil
	}
	logins := &reloader[registry.Logins]{name: setting, paths: []string{path}, now: p.now,
		log:  p.Log.With("part", "images"),
		load: func() (registry.Logins, error) { return registry.ReadLogins(path) }}
	if err := logins.read(); err != nil {
		return nil, fmt.Errorf("%s: %w", setting, err)
	}
	return logins.get, nil
}
