package compose

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// service translates one service, or one entry of the project's jobs.
type service struct {
	*migrate.Job
	project *project
	config  types.ServiceConfig
	texts   []text // where it may name other services
	// calledPorts are the container ports to which other services connect.
	calledPorts []api.PortMapping
	needs       []*service // what must be deployed before it
	callers     []*service
	isAddressed bool // whether another service has its address; depends_on alone does not show that it is a server
	isMentioned bool // whether another service has been asked about a word that may be its name
	// hasHiddenCallers is true for a known server without callers: its clients must have its address built in.
	hasHiddenCallers bool
	portsByStem      map[string][]int // the ports in its variables
}

// text is a value in the job, and the field that it is from.
type text struct{ at, value string }

var notInNames = lazyregexp.New(`[^a-z0-9]+`)

// normalize converts a name to a segment of a job key. Capitals start no new word, since DNS ignores case.
func normalize(name string) string {
	return cmp.Or(api.NormalizeName(notInNames().ReplaceAllString(strings.ToLower(name), "-")), "unnamed")
}

func (p *project) newService(c types.ServiceConfig) *service {
	spec := &api.Spec{Job: p.options.Scope + "/" + normalize(c.Name), Kind: api.KindService}
	return &service{Job: &migrate.Job{From: c.Name, Spec: spec}, project: p, config: c}
}

func (p *project) translate() ([]*migrate.Job, error) {
	var services []*service
	oneOffs := p.oneOffServices()
	for _, name := range p.ServiceNames() {
		s := p.newService(p.Services[name])
		s.checkFields("services", serviceSchema, definitionSchema)
		if oneOffs[name] {
			s.Spec.Kind, s.Spec.Isolation = api.KindBatch, api.IsolationFresh
		}
		services = append(services, s)
	}
	for _, name := range slices.Sorted(maps.Keys(p.Jobs)) {
		c := p.Jobs[name]
		s := p.newService(types.ServiceConfig{Name: name, ContainerSpec: c.ContainerSpec, WorkloadSpec: c.WorkloadSpec})
		s.checkFields("jobs", slices.Concat(serviceSchema, triggerSchema), definitionSchema)
		s.setTriggers(c.Triggers)
		services = append(services, s)
	}
	migrate.DeduplicateNames(jobsOf(services))
	if err := p.resolveEnvironments(services); err != nil {
		return nil, err
	}
	p.indexMounts(services)
	for _, s := range services {
		s.translate()
		s.addDataVolume()
		s.try("labels", func() { migrate.Put(&s.Spec.Labels, ProjectLabel, p.Name) })
	}
	addDependencies(services)
	connect(services)
	sortForDeploy(services)
	p.variables.report(&p.shared, p.options.Withheld)
	for _, s := range services {
		s.addPorts()
		s.reportPortVariable()
		s.reportHostCalls(len(services))
		s.reportRestart()
		s.avoidOverlap()
		s.reportQuoted()
		s.reportSecrets()
	}
	reportPortConflicts(services)
	for _, s := range services {
		s.Notes = append(s.Notes, p.shared.Notes...)
	}
	return jobsOf(services), nil
}

// listNames joins the first few names other than except.
func listNames(names []string, except string) string {
	const maxNames = 5
	var listed []string
	for _, name := range names {
		if name == except {
			continue
		}
		if len(listed) == maxNames {
			return strings.Join(listed, ", ") + " and others"
		}
		listed = append(listed, name)
	}
	return strings.Join(listed, ", ")
}

func jobsOf(services []*service) (jobs []*migrate.Job) {
	for _, s := range services {
		jobs = append(jobs, s.Job)
	}
	return jobs
}

// translate sets the fields that do not depend on other services.
func (s *service) translate() {
	s.setImage()
	s.setResources()
	s.setProcess()
	s.setNetwork()
	s.setContainerOptions()
	s.addVolumes()
	s.addConfigs()
	s.addSecrets()
	s.setDeploy()
	s.setHealth()
	s.addLabels()
	s.addEnvironment()
}

// checkFields reports the fields of the service, of the definitions that it refers to, and of the project.
func (s *service) checkFields(section string, own, rest migrate.Schema) {
	c, others := s.config, maps.Clone(s.project.fields)
	used := map[string][]string{"networks": slices.Collect(maps.Keys(c.Networks))}
	for _, v := range c.Volumes {
		used["volumes"] = append(used["volumes"], v.Source)
	}
	for _, v := range c.Configs {
		used["configs"] = append(used["configs"], v.Source)
	}
	for _, v := range c.Secrets {
		used["secrets"] = append(used["secrets"], v.Source)
	}
	for _, kind := range []string{"networks", "volumes", "configs", "secrets"} {
		definitions := map[string]any{}
		for _, name := range used[kind] {
			if definition, ok := object(others[kind])[name]; ok {
				definitions[name] = definition
			}
		}
		others[kind] = definitions
	}
	delete(others, "services")
	delete(others, "jobs")
	s.check(own, object(s.project.fields[section])[c.Name])
	s.check(rest, others)
}

func object(value any) map[string]any {
	m, _ := value.(map[string]any)
	return m
}

var extensionField = lazyregexp.New(`(^|\.)x-`)

func (s *service) check(schema migrate.Schema, value any) {
	encoded, _ := json.Marshal(value) // it was decoded from JSON
	findings := schema.Check(encoded)
	for i, f := range findings {
		if f.Unknown && extensionField().MatchString(f.At) {
			findings[i].Support, findings[i].Detail = migrate.NoEffect, "an extension; its anchors are expanded"
		} else if f.Unknown && s.project.options.MesosCompose {
			findings[i].Detail = "mesos-compose ignored it, and so does the import: check whether the job needs it"
		}
	}
	s.AddFindings(findings)
}

// try makes a change to the spec. If validation rejects it, try undoes it, reports why, and returns false.
func (s *service) try(at string, change func()) bool {
	problem := s.attempt(change)
	if problem != "" {
		s.AddNote(migrate.Missing, at, "is left out, because %s", problem)
	}
	return problem == ""
}

// attempt is like try, but returns the problem instead of reporting it.
func (s *service) attempt(change func()) (problem string) {
	saved, _ := json.Marshal(s.Spec) // a spec has only plain values
	before := s.Spec.WithDefaults().Validate()
	change()
	for _, p := range s.Spec.WithDefaults().Validate() {
		if !slices.ContainsFunc(before, func(old api.ProblemField) bool { return old.Location == p.Location }) {
			var restored api.Spec
			if json.Unmarshal(saved, &restored) == nil { // or else the written file's validation reports it
				*s.Spec = restored
			}
			if p.Location == "" { // only the limit on its size applies to the whole spec
				return "the job would be too large: " + p.Message
			}
			return fmt.Sprintf("of Perigee's rule for `%s`: %s", p.Location, p.Message)
		}
	}
	return ""
}

func (s *service) team() string { return api.JobKey(s.Spec.Job).Team() }

func (s *service) name() string {
	_, _, name := api.JobKey(s.Spec.Job).Split()
	return name
}

func (s *service) setImage() {
	c := s.config
	s.Spec.Image = c.Image
	if c.Image == "" && (c.Build != nil || c.Provider != nil) {
		s.Spec.Image = normalize(s.project.Name) + "-" + s.name()
		s.AddNote(migrate.Decide, "image", "the service names no image, so the job has `%s`: push your build to a "+
			"registry, and write its name there", s.Spec.Image)
	} else if registry, _ := splitImage(c.Image); c.Build != nil && registry == "" {
		s.AddNote(migrate.Decide, "image", "agents pull `%s` from Docker Hub, where **it may be someone else's "+
			"image**: push your build, and write `image: REGISTRY/%[1]s`", c.Image)
	}
}

func (s *service) setProcess() {
	c, spec := s.config, s.Spec
	spec.Entrypoint, spec.Args = migrate.LiteralArgs(c.Entrypoint...), migrate.LiteralArgs(c.Command...)
	switch clearsEntrypoint := c.Entrypoint != nil && strings.Join(c.Entrypoint, "") == ""; {
	case clearsEntrypoint && len(c.Command) > 0:
		spec.Entrypoint, spec.Args = spec.Args, nil
	case clearsEntrypoint:
		spec.Entrypoint = nil
		s.AddNote(migrate.Missing, "entrypoint", "is empty, and there is no command: set `entrypoint`")
	case c.Command != nil && len(c.Command)+len(c.Entrypoint) == 0:
		s.AddNote(migrate.Missing, "command", "is empty, but the image's CMD applies: set `entrypoint` to replace it")
	}
	s.texts = append(s.texts,
		text{"entrypoint", strings.Join(c.Entrypoint, " ")}, text{"command", strings.Join(c.Command, " ")})
}

// setContainerOptions translates the fields that are options of `docker run`.
func (s *service) setContainerOptions() {
	c, run := s.config, &migrate.DockerRun{Job: s.Job}
	set := func(at, option string, values ...string) {
		for _, value := range values {
			if value != "" {
				s.try(at, func() { run.Set(at, option, value) })
			}
		}
	}
	if s.Spec.Image != "" {
		s.Spec.Workdir = api.WorkdirImage
	}
	s.try("privileged", func() { s.Spec.Privileged = c.Privileged })
	s.Spec.Init, s.Spec.ReadOnlyRoot = c.Init != nil && *c.Init, c.ReadOnly
	set("user", "user", c.User)
	set("working_dir", "workdir", c.WorkingDir)
	set("hostname", "hostname", c.Hostname)
	set("dns", "dns", c.DNS...)
	set("dns_search", "dns-search", c.DNSSearch...)
	set("dns_opt", "dns-option", c.DNSOpts...)
	set("cap_add", "cap-add", c.CapAdd...)
	set("cap_drop", "cap-drop", c.CapDrop...)
	set("stop_signal", "stop-signal", c.StopSignal)
	if c.StopGracePeriod != nil {
		seconds := time.Duration(*c.StopGracePeriod).Seconds()
		set("stop_grace_period", "stop-timeout", fmt.Sprintf("%.0f", math.Ceil(seconds)))
	}
	if c.ShmSize != 0 {
		set("shm_size", "shm-size", fmt.Sprint(int64(c.ShmSize)))
	}
	for _, host := range slices.Sorted(maps.Keys(c.ExtraHosts)) {
		for i, address := range c.ExtraHosts[host] {
			if i > 0 {
				s.AddNote(migrate.Missing, "extra_hosts", "%s keeps only its first address", host)
				break
			}
			set("extra_hosts", "add-host", host+"="+address)
		}
	}
	for _, d := range c.Devices {
		set("devices", "device", d.Source+":"+cmp.Or(d.Target, d.Source)+":"+cmp.Or(d.Permissions, "rwm"))
	}
	for _, name := range slices.Sorted(maps.Keys(c.Ulimits)) {
		u := c.Ulimits[name]
		set("ulimits."+name, "ulimit",
			fmt.Sprintf("%s=%d:%d", name, cmp.Or(u.Single, u.Soft), cmp.Or(u.Single, u.Hard)))
	}
	privileges := slices.Concat(slices.DeleteFunc(slices.Clone(s.Spec.Capabilities), api.IsDefaultCapability),
		s.Spec.Devices)
	if s.Spec.Privileged {
		privileges = []string{"privileged"}
	}
	for _, name := range privileges {
		s.AddNote(migrate.Decide, "privileges", "an operator must add `%s=%s` to `images.privileges`", s.team(), name)
	}
}

func (s *service) addLabels() {
	labels := map[string]string{}
	if d := s.config.Deploy; d != nil {
		maps.Copy(labels, d.Labels)
	}
	maps.Copy(labels, s.config.Labels)
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		s.try("labels."+name, func() { migrate.Put(&s.Spec.Labels, name, labels[name]) })
		s.texts = append(s.texts, text{"labels." + name, name + "=" + labels[name]})
		if strings.HasPrefix(name, "traefik.") {
			s.AddNote(migrate.Decide, "labels", "Traefik's labels take effect only if an operator allows them, and a "+
				"router's `service` must be the name of one of `ports`: see docs/migrating/mesos-tools.md")
		}
	}
}
