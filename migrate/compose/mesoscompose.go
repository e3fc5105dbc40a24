package compose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v4"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// mesosFile is a file of mesos-compose. It looks like a Compose file, but has more fields, other units and defaults,
// and no interpolation, so compose-go cannot read it.
type mesosFile struct {
	Services map[string]mesosService
	Networks map[string]struct{ Name, Driver string }
}

type mesosService struct {
	Image, Command, Hostname, Restart, Network string
	ContainerName                              string `yaml:"container_name"`
	ContainerType                              string `yaml:"container_type"`
	NetworkMode                                string `yaml:"network_mode"`
	PullPolicy                                 string `yaml:"pull_policy"`
	Shell, Privileged                          bool
	Arguments, Ports, Volumes                  []string
	CapAdd                                     []string `yaml:"cap_add"`
	CapDrop                                    []string `yaml:"cap_drop"`
	Environment, Labels                        map[string]string
	Networks                                   map[string]any
	Ulimits                                    struct{ Memlock, Nofile *mesosUlimit }
	Healthcheck                                mesosCheck
	Deploy                                     struct {
		Replicas  string
		Resources struct{ Limits struct{ CPUs, Memory string } }
		Placement struct{ Attributes, Constraints []string }
	}
	Mesos struct{ Fetch []mesosURI }
}

type mesosUlimit struct{ Soft, Hard int }

type mesosURI struct {
	Value      string
	Executable bool
	Extract    *bool
}

type mesosCheck struct {
	Command   struct{ Value string }
	HTTP, TCP struct {
		Port         int
		Path, Scheme string
	}
	Delay    float64 `yaml:"delay_seconds"`
	Interval float64 `yaml:"interval_seconds"`
	Timeout  float64 `yaml:"timeout_seconds"`
	Grace    float64 `yaml:"grace_period_seconds"`
	Failures int     `yaml:"consecutive_failures"`
}

// extensions has the fields of a service that only mesos-compose has, or a pattern for the values that only it has.
var extensions = [][2]string{
	{"mesos"}, {"arguments"}, {"shell"}, {"container_type"}, {"deploy.runtime"}, {"gpus.device"},
	{"deploy.placement.attributes"}, {"healthcheck.command"}, {"healthcheck.http"}, {"healthcheck.tcp"},
	{"deploy.placement.constraints", `(?i)[[ ]unique[] ]`}, {"network_mode", `^(user|USER|BRIDGE|HOST)$`},
	{"ports", `/(https?|h2c|wss)\b`},
	{"deploy.resources.limits.memory", `^[1-9]\d{0,5}$`}, // in bytes, Docker rejects so little
	{"network"}, // last, since it may be a typo
}

// findExtension returns a field that shows that a file is for mesos-compose, or "".
func findExtension(content []byte) string {
	var file map[string]any
	if yaml.Unmarshal(content, &file) != nil {
		return "" // the loader reports it
	}
	services := object(file["services"])
	names := slices.Sorted(maps.Keys(services))
	for _, e := range extensions {
		pattern := regexp.MustCompile(e[1])
		for _, name := range names {
			value := services[name]
			for field := range strings.SplitSeq(e[0], ".") {
				value = object(value)[field]
			}
			if value != nil && pattern.MatchString(fmt.Sprint(value)) {
				return "services." + name + "." + e[0]
			}
		}
	}
	return ""
}

func (p *project) reportFormat(extension string) {
	const detail = "the file is read as one of mesos-compose, which has no variables and other defaults, " +
		"because of its %s"
	if strings.HasSuffix(extension, ".network") {
		p.shared.AddNote(migrate.Decide, FormatSubject, detail+": for Compose, write `networks` or `network_mode`; "+
			"otherwise pass `--mesos-compose`", extension)
	} else {
		p.shared.AddNote(migrate.Changed, FormatSubject, detail, extension)
	}
}

func (p *project) importMesosCompose(files []types.ConfigFile) ([]*migrate.Job, error) {
	if o := p.options; len(files) > 1 || len(o.Env)+len(o.EnvFiles)+len(o.Profiles) > 0 {
		return nil, errors.New("mesos-compose has no variables, profiles or overrides: import one file at a time")
	}
	p.options.MesosCompose = true
	var file mesosFile
	var model map[string]any
	if err := cmp.Or(yaml.Unmarshal(files[0].Content, &model), yaml.Unmarshal(files[0].Content, &file)); err != nil {
		return nil, fmt.Errorf("%s: %w", files[0].Filename, err)
	}
	if len(file.Services) == 0 {
		return nil, fmt.Errorf("%s has no services", files[0].Filename)
	}
	if err := p.keepFields(model); err != nil {
		return nil, err
	}
	p.Project = &types.Project{Services: types.Services{}} // without a directory, all bind mounts are the agent's
	var services []*service
	for _, name := range slices.Sorted(maps.Keys(file.Services)) {
		c, err := file.toCompose(name)
		if err != nil {
			return nil, fmt.Errorf("%s: services.%s.%w", files[0].Filename, name, err)
		}
		p.Services[name], services = c, append(services, p.newService(c))
	}
	migrate.DeduplicateNames(jobsOf(services))
	p.indexMounts(services)
	for _, s := range services {
		s.checkFields("services", mesosServiceSchema, mesosDefinitionSchema)
		s.config.Networks = nil // they were for the check; NetworkMode has the result
		s.translate()
		s.addPorts()
		s.reportRestart()
		s.addExtensions(file.Services[s.From])
		s.reportSecrets()
		s.ReportMesosVariables()
		s.Notes = append(s.Notes, p.shared.Notes...)
	}
	return jobsOf(services), nil
}

// toCompose returns the part of a service that Compose can express.
func (f *mesosFile) toCompose(name string) (c types.ServiceConfig, err error) {
	m := f.Services[name]
	c.Name, c.Image, c.Restart, c.Labels = name, m.Image, cmp.Or(m.Restart, "unless-stopped"), m.Labels
	c.Privileged, c.CapAdd, c.CapDrop = m.Privileged, m.CapAdd, m.CapDrop
	network, mode := f.networkOf(m)
	c.Networks, c.NetworkMode = map[string]*types.ServiceNetworkConfig{network: nil}, mode
	if mode != "host" {
		c.Hostname = cmp.Or(m.Hostname, m.ContainerName)
	}
	for variable, value := range m.Environment {
		if !vaultReference().MatchString(value) {
			migrate.Put((*map[string]*string)(&c.Environment), variable, &value)
		}
	}
	for limit, u := range map[string]*mesosUlimit{"memlock": m.Ulimits.Memlock, "nofile": m.Ulimits.Nofile} {
		if u != nil {
			migrate.Put(&c.Ulimits, limit, &types.UlimitsConfig{Soft: u.Soft, Hard: u.Hard})
		}
	}
	for _, text := range m.Ports {
		number, protocol, _ := strings.Cut(text[strings.LastIndex(text, ":")+1:], "/")
		port, err := strconv.ParseUint(number, 10, 16)
		if err != nil {
			return c, fmt.Errorf("ports: %q is not a port: write it as 8080:80", text)
		}
		c.Ports = append(c.Ports, types.ServicePortConfig{Target: uint32(port), Protocol: protocol})
	}
	for _, text := range m.Volumes {
		c.Volumes = append(c.Volumes, mesosVolume(text))
	}
	c.Deploy, err = m.deployConfig()
	return c, err
}

// networkOf returns the key of a service's network, and its network_mode as Compose would write it.
func (f *mesosFile) networkOf(m mesosService) (key, mode string) {
	key = cmp.Or(m.Network, append(slices.Sorted(maps.Keys(m.Networks)), "default")[0])
	network, name := f.Networks[key], key
	mode = m.NetworkMode
	if len(f.Networks) > 0 { // the definition takes precedence
		if name = network.Name; name != "" {
			mode = "user"
		}
		mode = cmp.Or(network.Driver, mode)
	}
	if mode = strings.ToLower(mode); mode == "host" || mode == "bridge" || mode == "none" {
		return key, mode
	}
	return key, cmp.Or(name, "bridge")
}

func mesosVolume(text string) types.ServiceVolumeConfig {
	source, rest, hasSource := strings.Cut(text, ":")
	if !hasSource {
		source, rest = "", text
	}
	target, mode, _ := strings.Cut(rest, ":")
	v := types.ServiceVolumeConfig{
		Type: types.VolumeTypeVolume, Source: source, Target: path.Clean(target),
		ReadOnly: strings.EqualFold(mode, "ro"),
	}
	if path.IsAbs(source) {
		v.Type = types.VolumeTypeBind
	}
	return v
}

// deployConfig uses the defaults of mesos-compose's settings DEFAULT_CPU and DEFAULT_MEMORY.
func (m *mesosService) deployConfig() (*types.DeployConfig, error) {
	d := m.Deploy
	replicas, replicasErr := strconv.Atoi(cmp.Or(d.Replicas, "1"))
	cpus, cpusErr := strconv.ParseFloat(cmp.Or(d.Resources.Limits.CPUs, "0.1"), 32)
	memory, memoryErr := strconv.ParseFloat(cmp.Or(d.Resources.Limits.Memory, "50"), 64)
	if cmp.Or(replicasErr, cpusErr, memoryErr) != nil || math.IsNaN(cpus+memory) || math.IsInf(cpus+memory, 0) {
		return nil, errors.New("deploy: replicas, cpus and memory must be numbers, and memory is in MiB")
	}
	c := &types.DeployConfig{Replicas: &replicas}
	c.Resources.Limits = &types.Resource{
		NanoCPUs: types.NanoCPUs(cpus), MemoryBytes: types.UnitBytes(memory * (1 << 20)),
	}
	for _, text := range d.Placement.Constraints {
		if strings.EqualFold(text, "unique") {
			c.Placement.MaxReplicas = 1
			continue
		}
		if rest, ok := strings.CutPrefix(text, "node.platform."); ok { // the attributes os and arch
			text = "node.labels." + strings.ToLower(rest)
		}
		c.Placement.Constraints = append(c.Placement.Constraints, text)
	}
	for _, text := range d.Placement.Attributes {
		c.Placement.Constraints = append(c.Placement.Constraints, "node.labels."+strings.Replace(text, ":", "==", 1))
	}
	return c, nil
}

const defaultPullDetail = "by default, mesos-compose pulls the image at each start. In Perigee, " + pullDetail

var vaultReference = lazyregexp.New(`^vault://(.+):([^:]+)$`)

// addExtensions translates what Compose cannot express.
func (s *service) addExtensions(m mesosService) {
	spec := s.Spec
	if spec.Image != "" {
		spec.Containerizer = api.ContainerizerDocker
		if strings.EqualFold(m.ContainerType, "mesos") {
			spec.Containerizer = api.ContainerizerMesos
		}
	}
	if spec.Image != "" && m.PullPolicy == "" {
		s.AddNote(migrate.Changed, "pull_policy", defaultPullDetail)
	}
	words := append([]string{m.Command}, m.Arguments...)
	switch {
	case m.Command == "":
		spec.Args = migrate.LiteralArgs(m.Arguments...)
	case m.Shell || spec.Image == "":
		spec.Command = m.Command
		if len(m.Arguments) > 0 {
			s.AddNote(migrate.Decide, "arguments",
				"are left out, as Mesos passes none to a shell: add them to `command`")
		}
	case spec.Containerizer == api.ContainerizerDocker:
		spec.Args = migrate.LiteralArgs(words...)
	default: // for Mesos, the first argument is the program's name
		spec.Entrypoint = migrate.LiteralArgs(slices.Delete(words, 1, min(2, len(words)))...)
	}
	s.texts = append(s.texts, text{"command", strings.Join(append([]string{m.Command}, m.Arguments...), " ")})
	for _, name := range slices.Sorted(maps.Keys(m.Environment)) {
		at := "environment." + name
		if match := vaultReference().FindStringSubmatch(m.Environment[name]); match != nil && s.try(at, func() {
			migrate.Put(&spec.Secrets, name, api.Secret{From: "vault:" + match[1] + "#" + match[2]})
		}) {
			s.AddNote(migrate.Decide, at, "the job must be allowed to read it from Vault: see docs/users/secrets.md")
		}
	}
	for _, uri := range m.Mesos.Fetch {
		s.addArtifact(uri)
	}
	s.setMesosHealth(m.Healthcheck)
	if m.Deploy.Resources.Limits.CPUs == "" || m.Deploy.Resources.Limits.Memory == "" {
		s.AddNote(migrate.Changed, "resources", "are mesos-compose's defaults: check them if you set DEFAULT_CPU or "+
			"DEFAULT_MEMORY")
	}
	s.reportMesosNames()
}

func (s *service) reportMesosNames() {
	team, stage, _ := api.JobKey(s.Spec.Job).Split()
	s.AddNote(migrate.Decide, "host names",
		"its old names in Mesos-DNS and Docker no longer resolve: callers must use "+
			"`%s.%s.%s.%s`, with a fixed port or its SRV record", s.name(), stage, team, s.project.options.Domain)
}

func (s *service) addArtifact(uri mesosURI) {
	a := api.Artifact{URI: uri.Value, Executable: &uri.Executable}
	if !strings.HasPrefix(a.URI, "http://") && !strings.HasPrefix(a.URI, "https://") {
		s.AddNote(migrate.Missing, "mesos.fetch", "%s is left out: serve it over HTTP", a.FileName())
		return
	}
	if unpacks := !uri.Executable && (uri.Extract == nil || *uri.Extract); a.Archive() && unpacks {
		a.Executable = nil
	} else if a.Archive() {
		a.Unpack = new(false)
	}
	s.Spec.Artifacts = append(s.Spec.Artifacts, a)
	s.AddNote(migrate.Decide, "mesos.fetch",
		"needs a checksum: publish it at `sha256_from`, or write `sha256` instead. "+
			"Only .tar.gz, .tgz, .tar and .zip are unpacked")
}

// setMesosHealth uses Mesos's defaults. Mesos begins to count failures after the grace period, whereas Perigee ends the
// task after startup, so that includes the failures.
func (s *service) setMesosHealth(c mesosCheck) {
	seconds := func(n float64) api.Duration { return api.Duration(n * float64(time.Second)) }
	interval, failures := cmp.Or(c.Interval, 10), cmp.Or(c.Failures, 3)
	h := &api.Health{
		Interval: seconds(interval), Timeout: seconds(cmp.Or(c.Timeout, 20)), Failures: failures,
		Startup: seconds(max(cmp.Or(c.Delay, 15), cmp.Or(c.Grace, 10)) + float64(failures)*interval),
	}
	switch {
	case c.Command.Value != "":
		h.Command = &api.CommandCheck{Command: c.Command.Value}
		s.texts = append(s.texts, text{"healthcheck.command", c.Command.Value})
	case c.HTTP.Port != 0:
		h.HTTP = &api.HTTPCheck{Port: strconv.Itoa(c.HTTP.Port), Path: cmp.Or(c.HTTP.Path, "/"), Scheme: c.HTTP.Scheme}
	case c.TCP.Port != 0:
		h.TCP = &api.TCPCheck{Port: strconv.Itoa(c.TCP.Port)}
	default:
		return
	}
	s.try("healthcheck", func() { s.Spec.Health = h })
}
