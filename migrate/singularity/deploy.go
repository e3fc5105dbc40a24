package singularity

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// Deploy is Singularity's SingularityDeploy, as far as jobs can express it.
type Deploy struct {
	Document `json:"-"`

	ID             string            `json:"id"`
	RequestID      string            `json:"requestId"`
	Version        string            `json:"version"`
	Command        string            `json:"command"`
	Arguments      []string          `json:"arguments"`
	Shell          *bool             `json:"shell"`
	User           string            `json:"user"`
	Env            map[string]string `json:"env"`
	Labels         map[string]string `json:"labels"`
	MesosLabels    []pair            `json:"mesosLabels"`
	Resources      resources         `json:"resources"`
	URIs           []uri             `json:"uris"`
	Container      container         `json:"containerInfo"`
	CustomExecutor string            `json:"customExecutorCmd"`
	Executor       executorData      `json:"executorData"`
	Run            map[string]any    `json:"runImmediately"` // see RunSchema

	SkipHealth      bool    `json:"skipHealthchecksOnDeploy"`
	HealthyAfter    *int    `json:"considerHealthyAfterRunningForSeconds"`
	Health          *health `json:"healthcheck"`
	HealthURI       string  `json:"healthcheckUri"` // before version 0.18, like those that follow
	HealthInterval  int     `json:"healthcheckIntervalSeconds"`
	HealthTimeout   int     `json:"healthcheckTimeoutSeconds"`
	HealthPort      int     `json:"healthcheckPortIndex"`
	HealthProtocol  string  `json:"healthcheckProtocol"` // or healthCheckProtocol
	HealthRetries   int     `json:"healthcheckMaxRetries"`
	HealthTotalTime int     `json:"healthcheckMaxTotalTimeoutSeconds"`

	DeployTimeout   int     `json:"deployHealthTimeoutSeconds"`
	Canary          *canary `json:"canaryDeploySettings"`
	InstancesByStep int     `json:"deployInstanceCountPerStep"` // older than Canary, like those that follow
	StepWait        int64   `json:"deployStepWaitTimeMs"`
	AutoAdvance     *bool   `json:"autoAdvanceDeploySteps"`
	TaskRetries     *int    `json:"maxTaskRetries"`

	BasePath      string         `json:"serviceBasePath"`
	Groups        []string       `json:"loadBalancerGroups"`
	BalancerPort  int            `json:"loadBalancerPortIndex"`
	Options       map[string]any `json:"loadBalancerOptions"`
	Domains       []string       `json:"loadBalancerDomains"`
	Routes        []string       `json:"loadBalancerAdditionalRoutes"`
	Template      string         `json:"loadBalancerTemplate"`
	ServiceID     string         `json:"loadBalancerServiceIdOverride"`
	UpstreamGroup string         `json:"loadBalancerUpstreamGroup"`
}

type resources struct {
	CPUs   float64 `json:"cpus"`
	Memory float64 `json:"memoryMb"`
	Disk   float64 `json:"diskMb"`
	Ports  int     `json:"numPorts"`
}

type pair struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// pairsOr returns list, or else the entries of the map that older versions have in its place.
func pairsOr(list []pair, older map[string]string) []pair {
	if len(list) == 0 {
		for _, key := range slices.Sorted(maps.Keys(older)) {
			list = append(list, pair{key, older[key]})
		}
	}
	return list
}

// ParseDeploy decodes a deploy.
func ParseDeploy(object []byte) (d *Deploy, err error) {
	d = new(Deploy)
	d.Document, err = Decode(object, DeploySchema, d)
	return d, err
}

// Target is what a deploy is translated for.
type Target struct {
	Request *Request
	// JobFile selects readable port names, and leaves out the deploy's ID, since a file is deployed many times.
	JobFile bool
	// NoRacks is set if no agent has RackAttribute.
	NoRacks bool
	// Agents is the number of agents, or 0 if unknown.
	Agents int
}

// translation sets the fields of a job from a deploy.
type translation struct {
	*Deploy
	*migrate.Job
	Target

	// From Docker parameters.
	dockerEnv map[string]string
	docker    migrate.DockerRun
}

// Apply sets the spec fields that come from a deploy, and adds notes about values that it changes or cannot translate.
// The job must have the fields of its request. Artifacts get no checksums.
func (d *Deploy) Apply(j *migrate.Job, target Target) {
	t := &translation{Deploy: d, Job: j, Target: target, docker: migrate.DockerRun{Job: j}}
	defer t.docker.Finish()
	hadDefaultWorkdir := j.Spec.Image != "" && j.Spec.Workdir == ""
	clearDeploy(j.Spec)
	j.Spec.User = cmp.Or(d.Executor.User, d.User)
	t.setLabels()
	t.setResources()
	t.setExecutor()
	t.setContainer()
	t.setPorts()
	t.setArtifacts()
	t.setCommand()
	t.setWorkdir(hadDefaultWorkdir)
	t.setEnvironment()
	if j.Spec.Kind != api.KindService {
		t.ignore(j, balancerFields+" "+oldHealthFields+" "+stepFields+" healthcheck maxTaskRetries "+
			"considerHealthyAfterRunningForSeconds", "it applies only to services")
		return
	}
	t.setHealth()
	t.setUpdate()
	t.setBalancer()
}

// clearDeploy removes what an earlier deploy may have set. Fields that only job files have are kept.
func clearDeploy(s *api.Spec) {
	s.Command, s.Args, s.Env, s.EnvTemplates, s.Stop = "", nil, nil, nil, nil
	s.Entrypoint, s.Workdir, s.Init, s.Hostname, s.DNS, s.DropCapabilities = nil, "", false, "", nil, nil
	s.Artifacts, s.Files, s.Volumes = nil, nil, nil
	s.Ports, s.PortMappings, s.Network, s.NetworkName, s.ExtraHosts = nil, nil, "", "", nil
	s.Ulimits, s.Capabilities, s.Devices, s.ShmSize, s.ReadOnlyRoot = nil, nil, nil, 0, false
	if s.Kind == api.KindService {
		s.Health, s.Ready, s.Balancer = nil, nil, nil
	}
	s.Setup = slices.DeleteFunc(slices.Clone(s.Setup), func(c string) bool { return strings.HasSuffix(c, folderMark) })
	s.Labels = maps.Clone(s.Labels)
	maps.DeleteFunc(s.Labels, func(name, _ string) bool { return !strings.HasPrefix(name, LabelPrefix) })
}

func (t *translation) setLabels() {
	for _, label := range pairsOr(t.MesosLabels, t.Labels) {
		t.addLabel("labels", label.Key, label.Value)
	}
	if !t.JobFile {
		migrate.Put(&t.Spec.Labels, DeployLabel, t.ID)
	}
}

func (t *translation) addLabel(at, name, value string) {
	if strings.HasPrefix(name, LabelPrefix) {
		t.AddNote(migrate.Changed, at, "%s is left out: Perigee sets the labels that begin with %s", name, LabelPrefix)
		return
	}
	migrate.Put(&t.Spec.Labels, name, value)
	t.AddNote(migrate.Changed, at, migrate.LabelDetail)
}

func (t *translation) setResources() {
	r := t.Resources
	if r.CPUs == 0 || r.Memory == 0 {
		r.CPUs, r.Memory = cmp.Or(r.CPUs, 1), cmp.Or(r.Memory, 64)
		t.AddNote(migrate.Changed, "resources", "the defaults are 1 CPU and 64 MiB, whatever Singularity's were")
	}
	if cpus := max(math.Round(r.CPUs*1000)/1000, 0.01); r.CPUs > 0 && cpus != r.CPUs {
		t.AddNote(migrate.Changed, "resources.cpus", "is rounded to %v", cpus)
		r.CPUs = cpus
	}
	size := func(field string, mebibytes float64) api.Bytes {
		b, err := Size(mebibytes)
		if err != nil {
			t.AddNote(migrate.Missing, "resources."+field, "%v", err)
		}
		return b
	}
	own := api.Resources{CPUs: r.CPUs, Memory: size("memoryMb", r.Memory), Disk: size("diskMb", r.Disk)}
	m := t.Spec.Resources.Max // only job files set it
	own.Max = api.MaxResources{
		CPUs:   raiseMaximum(t, "cpus", m.CPUs, own.CPUs),
		Memory: raiseMaximum(t, "memory", m.Memory, own.Memory),
		Disk:   raiseMaximum(t, "disk", m.Disk, own.Disk),
		GPUs:   m.GPUs,
	}
	t.Spec.Resources = own
}

// Size converts memoryMb or diskMb. It fails for amounts that api.Bytes cannot hold, and leaves other limits to the
// validation of specs and runs.
func Size(mebibytes float64) (api.Bytes, error) {
	if math.Abs(mebibytes) > math.MaxInt64/2/float64(api.MiB) {
		return 0, fmt.Errorf("is %v, which is out of range: the unit is MiB", mebibytes)
	}
	return api.Bytes(mebibytes * float64(api.MiB)), nil
}

// raiseMaximum returns an amount of resources.max, raised to what the deploy itself requests. 0 is no maximum.
func raiseMaximum[T float64 | api.Bytes](t *translation, name string, maximum, requested T) T {
	if maximum == 0 || maximum >= requested {
		return maximum
	}
	t.AddNote(migrate.Changed, "resources", "the job's resources.max.%s is raised from %v to %v, which this deploy "+
		"requests; only a job file can lower it", name, maximum, requested)
	return requested
}

const balancerFields = "loadBalancerGroups serviceBasePath loadBalancerPortIndex loadBalancerOptions " +
	"loadBalancerDomains loadBalancerAdditionalRoutes loadBalancerTemplate loadBalancerServiceIdOverride " +
	"loadBalancerUpstreamGroup"

func (t *translation) setBalancer() {
	if len(t.Groups) == 0 || isFalse(t.Request.LoadBalanced) {
		const reason = "a balancer needs both loadBalanced in the request and loadBalancerGroups"
		t.ignore(t.Job, balancerFields, reason)
		t.Request.ignore(t.Job, "loadBalanced", reason)
		return
	}
	t.Spec.Balancer = &api.Balancer{Service: cmp.Or(t.ServiceID, t.Request.ID), Groups: t.Groups,
		Path: cmp.Or(t.BasePath, "/"), Options: t.Options, Domains: t.Domains,
		Paths: t.Routes, Template: t.Template, UpstreamGroup: t.UpstreamGroup}
	if t.BalancerPort != 0 {
		t.Spec.Balancer.Port = t.portName(t.BalancerPort)
	}
}

// minMillis is the shortest delay that a spec may have.
const minMillis = 100

func seconds(n int) api.Duration  { return api.Duration(n) * api.Duration(time.Second) }
func millis(n int64) api.Duration { return api.Duration(n) * api.Duration(time.Millisecond) }
func portion(n int) api.Portion   { return api.Portion(strconv.Itoa(n)) }
