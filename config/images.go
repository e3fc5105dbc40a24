package config

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Images configures tasks in container images.
type Images struct {
	Logins         string `yaml:"logins" unset:"none, only teams' own logins are used" help:"File with the registry logins for all teams, in the format of Docker's config.json. The scheduler reloads it when it changes. See docs/users/images.md."`
	Volumes        string `yaml:"volumes" unset:"none, jobs get no directories of agents" help:"Directories of agents that jobs may have as volumes, separated by commas: PATH for all teams, TEAM=PATH for one. With :ro after the path, jobs may only read it. For example /var/lib/models:ro,shop=/srv/shop."`
	Containerizers string `yaml:"containerizers" unset:"mesos,docker, and docker,mesos in a bridge network" help:"Containerizers that new deploys may use, the preferred one first, separated by commas: mesos, docker or both. A change applies at each job's next deploy."`
	CNINetwork     string `yaml:"cni_network" unset:"none, only the Docker containerizer maps ports" help:"CNI network in which Mesos's own containerizer runs jobs with container ports. See docs/users/networks.md."`
	Networks       string `yaml:"networks" unset:"none" help:"Networks that teams may join with network_name, separated by commas: TEAM=NAME for a Docker network, TEAM=cni:NAME for a CNI network. TEAM/STAGE allows only one stage. For example shop/prod=backend,ml=cni:calico."`
	Privileges     string `yaml:"privileges" unset:"none" help:"Capabilities, devices and privileged containers that teams may use, as TEAM=PRIVILEGE, separated by commas. For example ops=NET_ADMIN,ml=/dev/fuse,ci=privileged."`
	Mirror         string `yaml:"mirror" unset:"none, agents pull from the registries that jobs name" help:"Registry and path into which the scheduler copies each image at deploy time, such as registry.example.com/perigee. See docs/operators/mirror.md."`
	MirrorLogin    string `yaml:"mirror_login" unset:"none, the scheduler pushes without a login" help:"File with the login that may push to the mirror, in the format of Docker's config.json. Agents never get it. The scheduler reloads it when it changes."`

	InsecureRegistries string `yaml:"insecure_registries" unset:"none, only port 80 and localhost use plain HTTP" help:"Registries that serve plain HTTP, as HOST:PORT, separated by commas. Their images need Docker, with the same insecure-registries, or images.mirror."`
}

// VolumeRule allows jobs to have a directory of the agent as a volume.
type VolumeRule struct {
	Team     string // "" for all
	Path     string
	ReadOnly bool
}

// VolumeRules parses Volumes. In a validated configuration there is no error.
func (i Images) VolumeRules() ([]VolumeRule, error) {
	var rules []VolumeRule
	for _, text := range strict.Split(i.Volumes) {
		r := VolumeRule{Path: text}
		if team, dir, hasTeam := strings.Cut(text, "="); hasTeam {
			if _, _, _, err := api.ParseJobKey(team + "/devel/name"); err != nil {
				return nil, fmt.Errorf("%q does not begin with the name of a team", text)
			}
			r.Team, r.Path = team, dir
		}
		r.Path, r.ReadOnly = strings.CutSuffix(r.Path, ":ro")
		if !path.IsAbs(r.Path) || path.Clean(r.Path) != r.Path || r.Path == "/" {
			return nil, fmt.Errorf("%q is not the absolute path of a directory: write it as /var/lib/models, "+
				"shop=/srv/shop or /srv/data:ro", text)
		}
		rules = append(rules, r)
	}
	return rules, nil
}

// ContainerizerList parses Containerizers. In a validated configuration there is no error.
func (i Images) ContainerizerList() ([]api.Containerizer, error) {
	var list []api.Containerizer
	for _, name := range strict.Split(i.Containerizers) {
		c := api.Containerizer(name)
		if c != api.ContainerizerMesos && c != api.ContainerizerDocker || slices.Contains(list, c) {
			return nil, fmt.Errorf("is %q: write mesos, docker or both, such as docker,mesos", i.Containerizers)
		}
		list = append(list, c)
	}
	return list, nil
}

// PrivilegesByTeam parses Privileges. In a validated configuration there is no error.
func (i Images) PrivilegesByTeam() (map[string][]string, error) {
	byTeam := map[string][]string{}
	for _, text := range strict.Split(i.Privileges) {
		team, privilege, ok := strings.Cut(text, "=")
		if _, _, _, err := api.ParseJobKey(team + "/devel/name"); !ok || err != nil {
			return nil, fmt.Errorf("%q does not begin with the name of a team: write it as ops=NET_ADMIN", text)
		}
		isDevice := strings.HasPrefix(privilege, "/dev/") && path.Clean(privilege) == privilege
		if capability, _ := api.ParseCapability(privilege); capability != "" {
			privilege = capability
		} else if privilege != "privileged" && !isDevice {
			return nil, fmt.Errorf("%q is not a Linux capability, a path in /dev, or privileged", privilege)
		}
		byTeam[team] = append(byTeam[team], privilege)
	}
	return byTeam, nil
}

// NetworkRule allows the jobs of a team or stage to join a named network of one containerizer.
type NetworkRule struct {
	Scope         string // TEAM or TEAM/STAGE
	Name          string
	Containerizer api.Containerizer
}

// NetworkRules parses Networks. In a validated configuration there is no error.
func (i Images) NetworkRules() ([]NetworkRule, error) {
	var rules []NetworkRule
	for _, text := range strict.Split(i.Networks) {
		scope, name, ok := strings.Cut(text, "=")
		example := scope + "/name"
		if !strings.Contains(scope, "/") {
			example = scope + "/devel/name"
		}
		if _, _, _, err := api.ParseJobKey(example); !ok || err != nil {
			return nil, fmt.Errorf("%q does not begin with the name of a team: write it as shop=backend", text)
		}
		r := NetworkRule{scope, name, api.ContainerizerDocker}
		if name, isCNI := strings.CutPrefix(name, "cni:"); isCNI {
			r.Name, r.Containerizer = name, api.ContainerizerMesos
		}
		if err := api.CheckNetworkName(r.Name); err != nil {
			return nil, err
		}
		rules = append(rules, r)
	}
	return rules, nil
}

func (c *checker) checkImages(i Images) {
	_, err := i.VolumeRules()
	c.require(err == nil, "images.volumes", "%v", err)
	_, err = i.ContainerizerList()
	c.require(err == nil, "images.containerizers", "%v", err)
	_, err = i.NetworkRules()
	c.require(err == nil, "images.networks", "%v", err)
	_, err = i.PrivilegesByTeam()
	c.require(err == nil, "images.privileges", "%v", err)
	c.require(i.Mirror == "" || isMirrorPrefix(i.Mirror), "images.mirror", "is %q: write a registry and a path in "+
		"lower case, such as registry.example.com/perigee, in at most %d characters", i.Mirror, maxMirror)
	c.require(i.MirrorLogin == "" || i.Mirror != "", "images.mirror_login", "needs images.mirror")
	c.require(i.MirrorLogin == "" || i.MirrorLogin != i.Logins, "images.mirror_login",
		"is the same file as images.logins, whose logins agents get: use a file of its own")
	for _, host := range strict.Split(i.InsecureRegistries) {
		c.require(isRegistryHost(host), "images.insecure_registries",
			"has %q: write a registry as in the names of its images, in lower case, such as registry:5000", host)
		c.require(!strings.HasPrefix(i.Mirror, host+"/"), "images.insecure_registries",
			"has %s, the registry of images.mirror, which Mesos's own containerizer must be able to read", host)
	}
}

func isRegistryHost(text string) bool {
	return !strings.Contains(text, "/") && isMirrorPrefix(text+"/any")
}

// maxMirror leaves room for a team in the name of a repository, which may have 255 characters.
const maxMirror = 120

var mirrorPrefix = lazyregexp.New(`^[a-z0-9][a-z0-9.-]*(:[0-9]+)?(/[a-z0-9]+(([._]|-+)[a-z0-9]+)*)+$`)

func isMirrorPrefix(text string) bool {
	return len(text) <= maxMirror && mirrorPrefix().MatchString(text) &&
		strings.HasPrefix(text, api.ImageRegistry(text)+"/")
}
