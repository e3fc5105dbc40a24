package aurora

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// clientJob has the fields of a Job in a configuration file that Aurora's client converts for the scheduler.
type clientJob struct {
	jobKey
	Cluster, Contact, Tier string
	Instances, Priority    int
	Service, Production    bool

	Cron        string `json:"cron_schedule"`
	Collision   string `json:"cron_collision_policy"`
	MaxFailures int    `json:"max_task_failures"`
	Constraints map[string]string
	Metadata    []pair
	Announce    *announcer
	Container   clientContainer
	Executor    executorConfig `json:"executor_config"`
	Update      clientUpdate   `json:"update_config"`
	SLA         *slaPolicy     `json:"sla_policy"`
	Partition   *struct {
		Reschedule bool
		Delay      int64 `json:"delay_secs"`
	} `json:"partition_policy"`
	Task struct {
		Processes []process
		Resources struct {
			CPU       float64
			RAM, Disk int64
			GPU       int
		}
	}
}

// parseClientJob converts the JSON of a Job to what a running Aurora would return for it.
func parseClientJob(source []byte) (*Job, error) {
	var c clientJob
	if err := json.Unmarshal(source, &c); err != nil {
		return nil, err
	}
	k, err := c.toTaskConfig()
	if err != nil {
		return nil, err
	}
	k.Executor.Data = string(source)
	j := &Job{cluster: c.Cluster, update: c.Update.toSettings(), clientSource: source}
	j.Key, j.Instances, j.Cron, j.Collision = c.jobKey, c.Instances, c.Cron, strings.ToUpper(c.Collision)
	j.Task, err = json.Marshal(k)
	return j, err
}

func (c clientJob) toTaskConfig() (k taskConfig, err error) {
	r := c.Task.Resources
	k = taskConfig{
		IsService: c.Service, Priority: c.Priority, MaxFailures: c.MaxFailures, Production: c.Production, Tier: c.Tier,
		Contact: c.Contact, Metadata: c.Metadata, Executor: c.Executor, Ports: c.ports(),
		Resources:    []resource{{CPUs: r.CPU, Memory: r.RAM >> 20, Disk: r.Disk >> 20, GPUs: r.GPU}},
		Availability: c.SLA.toAvailability(),
	}
	if p := c.Partition; p != nil {
		k.Partition = new(partition(*p))
	}
	for _, name := range slices.Sorted(maps.Keys(c.Constraints)) {
		parsed, err := parseConstraint(name, c.Constraints[name])
		if err != nil {
			return k, err
		}
		k.Constraints = append(k.Constraints, parsed)
	}
	k.Container, err = c.Container.toConfig()
	return k, err
}

// ports returns the ports that the scheduler assigns: those that a process names, and those that are announced.
func (c clientJob) ports() (names []string) {
	for _, p := range c.Task.Processes {
		names = append(names, portsIn(p.Command)...)
	}
	if c.Announce != nil {
		names = slices.AppendSeq(names, maps.Keys(c.Announce.Map))
	}
	for i, name := range names {
		names[i] = c.Announce.resolve(name)
	}
	return slices.DeleteFunc(names, isStatic)
}

func parseConstraint(name, text string) (taskConstraint, error) {
	c := taskConstraint{Name: name}
	if limit, ok := strings.CutPrefix(text, "limit:"); ok {
		n, err := strconv.Atoi(strings.TrimSpace(limit))
		if err != nil {
			return c, fmt.Errorf("the constraint on %s is %q: write a whole number, as in limit:1", name, text)
		}
		c.Constraint.Limit = &attributeLimit{n}
		return c, nil
	}
	values, negated := strings.CutPrefix(text, "!")
	c.Constraint.Value = &attributeValues{negated, strings.Split(values, ",")}
	return c, nil
}

// slaPolicy is any of the three SLA policies.
type slaPolicy struct {
	Percentage *float64
	Count      int
	URL        string `json:"coordinator_url"`
}

func (p *slaPolicy) toAvailability() *availability {
	switch {
	case p == nil:
		return nil
	case p.URL != "":
		return &availability{}
	case p.Percentage != nil:
		return &availability{Percentage: &percentagePolicy{*p.Percentage}}
	}
	return &availability{Count: &countPolicy{p.Count}}
}

// clientContainer is a Container, Docker or Mesos.
type clientContainer struct {
	Docker     *clientContainer
	Image      json.RawMessage // a string in Docker, and an object in Mesos
	Parameters []pair
	Volumes    []struct {
		Container string `json:"container_path"`
		Host      string `json:"host_path"`
		Mode      string
	}
}

// imageTemplate matches the template with which Aurora's client pins a tag. A deploy in Perigee does that anyway.
var imageTemplate = lazyregexp.New(`\{\{docker\.image\[([^]{}]+)\]\[([^]{}]+)\]\}\}`)

func (c clientContainer) toConfig() (containerConfig, error) {
	if c.Docker != nil {
		return c.Docker.toConfig()
	}
	var name string
	if json.Unmarshal(c.Image, &name) == nil {
		name = imageTemplate().ReplaceAllString(name, "$1:$2")
		return containerConfig{Docker: &dockerContainer{name, c.Parameters}}, nil
	}
	m := new(mesosContainer)
	for _, v := range c.Volumes {
		m.Volumes = append(m.Volumes, volume(v))
	}
	var err error
	if c.Image != nil {
		err = json.Unmarshal(c.Image, &m.Image.Docker) // an AppcImage has no tag
	}
	return containerConfig{Mesos: m}, err
}

// clientUpdate is an UpdateConfig.
type clientUpdate struct {
	Size         int  `json:"batch_size"`
	Watch        int  `json:"watch_secs"`
	Retries      int  `json:"max_per_shard_failures"`
	Failures     int  `json:"max_total_failures"`
	Rollback     bool `json:"rollback_on_failure"`
	WaitForBatch bool `json:"wait_for_batch_completion"`
	Pulse        int  `json:"pulse_interval_secs"`
	SLAAware     bool `json:"sla_aware"`
	Strategy     struct {
		Size  int   `json:"batch_size"`
		Sizes []int `json:"batch_sizes"`
		Pause *bool `json:"autopause_after_batch"` // only a queue lacks it
	} `json:"update_strategy"`
}

func (u clientUpdate) toSettings() *updateSettings {
	s := &updateSettings{
		Group: cmp.Or(u.Strategy.Size, u.Size), WaitForBatch: u.WaitForBatch || u.Strategy.Pause != nil,
		Retries: u.Retries, Failures: u.Failures, Watch: u.Watch * 1000, Rollback: u.Rollback, Pulse: u.Pulse * 1000,
		SLAAware: u.SLAAware,
	}
	if len(u.Strategy.Sizes) > 0 {
		s.Strategy.Variable = &batches{Sizes: u.Strategy.Sizes}
	}
	return s
}
