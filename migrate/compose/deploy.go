package compose

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// The resources of a service that has no limits. Compose had none, and Mesos needs some.
const (
	defaultCPUs    = 0.25
	defaultMemory  = 512 * api.MiB
	minOutsideHeap = 256 * api.MiB // for the code, threads and buffers of a runtime
)

func (s *service) deploy() *types.DeployConfig { return cmp.Or(s.config.Deploy, &types.DeployConfig{}) }

func (s *service) setResources() {
	c, none := s.config, &types.Resource{}
	limits, reserved := cmp.Or(s.deploy().Resources.Limits, none), cmp.Or(s.deploy().Resources.Reservations, none)
	cpus := float64(cmp.Or(limits.NanoCPUs.Value(), c.CPUS, reserved.NanoCPUs.Value()))
	if cpus <= 0 {
		cpus = defaultCPUs
		s.AddNote(migrate.Changed, "cpus", "the service had no limit, and gets %v CPUs: set `resources.cpus`", cpus)
	}
	memory := api.Bytes(cmp.Or(limits.MemoryBytes, c.MemLimit))
	if memory <= 0 {
		memory = max(defaultMemory, api.Bytes(cmp.Or(reserved.MemoryBytes, c.MemReservation)))
		reason := ""
		if heap := s.heapSize(); heap > 0 {
			memory, reason = max(memory, heap+max(heap/2, minOutsideHeap)), ", which leaves room for its heap"
		}
		s.AddNote(migrate.Changed, "memory", "the service had no limit, and is now killed above %s%s: set "+
			"`resources.memory`", memory, reason)
	}
	s.Spec.Resources = api.Resources{
		CPUs: max(0.01, math.Round(1000*cpus)/1000), Memory: (memory + api.MiB - 1) / api.MiB * api.MiB,
	}
}

// heapOption matches the options with which Java and Node.js size their heap. Those of Node.js are in MiB.
var heapOption = lazyregexp.New(
	`(?:-Xm[xs]|-XX:MaxHeapSize=)(\d{1,12})([kKmMgG]?)\b|--max[-_]old[-_]space[-_]size[= ](\d{1,7})\b`)

// heapSize returns the largest heap that the command or a variable asks for, or 0.
func (s *service) heapSize() (size api.Bytes) {
	units := map[string]float64{"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30}
	words := slices.Concat(s.config.Entrypoint, s.config.Command, s.config.Environment.ToMapping().Values())
	for _, match := range heapOption().FindAllStringSubmatch(strings.Join(words, " "), -1) {
		digits, unit := match[1], strings.ToLower(match[2])
		if digits == "" {
			digits, unit = match[3], "m"
		}
		number, _ := strconv.ParseFloat(digits, 64) // it has only digits
		size = max(size, api.Bytes(min(number*units[unit], 1<<50)))
	}
	return size
}

func (s *service) setDeploy() {
	d, spec, scale := s.deploy(), s.Spec, s.config.GetScale()
	switch {
	case spec.Kind != api.KindService:
		if scale != 1 || d.Mode == "global-job" || d.UpdateConfig != nil {
			s.AddNote(migrate.Missing, "deploy", "a run has one task, and no deploy strategy: start several runs")
		}
	case d.Mode == "global":
		s.try("deploy.mode", func() { spec.PerAgent = true })
	default:
		spec.Instances = &scale
	}
	s.setPlacement(d.Placement)
	if spec.Kind != api.KindService {
		return
	}
	if d.UpdateConfig != nil {
		s.setUpdate(d.UpdateConfig)
	}
}

// isServer reports whether the service evidently waits for requests, and so is not meant to exit.
func (s *service) isServer() bool {
	return s.isKnownServer() || (len(s.config.Ports) > 0 || s.isAddressed) && !s.looksOneOff()
}

// reportRestart asks about a service that Compose would not have started again after it succeeded.
func (s *service) reportRestart() {
	at, policy := "restart", s.config.Restart
	if p := s.deploy().RestartPolicy; p != nil {
		at, policy = "deploy.restart_policy.condition", cmp.Or(p.Condition, "any")
		if policy == "any" && p.MaxAttempts != nil { // it does not repeat forever either
			policy = types.RestartPolicyOnFailure
		}
	}
	always := []string{types.RestartPolicyAlways, types.RestartPolicyUnlessStopped, "any"}
	if s.Spec.Kind != api.KindService || slices.Contains(always, policy) {
		return
	}
	if isNever := policy == types.RestartPolicyNo || policy == "none"; s.isServer() && !isNever {
		s.AddNote(migrate.Changed, at, restartDetail)
		return
	}
	s.Notes = slices.DeleteFunc(s.Notes, func(n migrate.Note) bool {
		return n.Subject == "restart" && n.Detail == restartDetail // the schema's note
	})
	remedy := "If it must run once, add `deploy: {mode: replicated-job}` to the Compose service, for a job of " +
		"`kind: batch`; otherwise write `restart: always` as its only policy. Then import again"
	if s.project.options.MesosCompose {
		remedy = "If it must run once, write `kind: batch`, and remove `instances`"
	}
	s.AddNote(migrate.Decide, "restart", "**the command runs again whenever it exits**, even with status 0. %s", remedy)
}

// avoidOverlap stops the old task before a deploy starts the new one, as Compose does, if two at once could repeat
// work or damage data. Persistent volumes have that effect anyway.
func (s *service) avoidOverlap() {
	spec := s.Spec
	writesToAgent := slices.ContainsFunc(spec.Volumes, func(v api.Volume) bool { return v.Host != "" && !v.ReadOnly })
	if spec.Kind == api.KindService && spec.Update == nil && !spec.IsStateful() && (writesToAgent || !s.isServer()) {
		s.try("deploy", func() { spec.Update = &api.Update{StopFirst: true} })
	}
}

var nodeConstraint = lazyregexp.New(`^\s*node\.(?:hostname|labels\.([^\s=!]+))\s*(==|!=)\s*(.*?)\s*$`)

func (s *service) setPlacement(p types.Placement) {
	spec := s.Spec
	for i, text := range p.Constraints {
		at, match := fmt.Sprintf("deploy.placement.constraints[%d]", i), nodeConstraint().FindStringSubmatch(text)
		if match == nil {
			s.AddNote(migrate.Missing, at, "`%s` is left out: write `constraints` with the agents' attributes", text)
			continue
		}
		condition := cmp.Or(match[1], "host") + " " + strings.Replace(match[2], "==", "=", 1) + " " +
			strconv.Quote(match[3])
		s.try(at, func() { spec.Constraints = append(spec.Constraints, condition) })
	}
	for _, preference := range p.Preferences {
		s.try("deploy.placement.preferences", func() {
			spec.Spread = strings.Join(append(spec.SpreadOver(), strings.TrimPrefix(preference.Spread, "node.labels.")),
				", ")
		})
	}
	if p.MaxReplicas > 0 {
		s.try("deploy.placement.max_replicas_per_node", func() {
			migrate.Put(&spec.Limits, "host", int(p.MaxReplicas))
		})
	}
}

func (s *service) setUpdate(c *types.UpdateConfig) {
	u := &api.Update{Batch: api.Portions{"1"}, StopFirst: c.Order != "start-first"}
	if n := c.Parallelism; n != nil && *n == 0 {
		u.Batch = api.Portions{"100%"}
	} else if n != nil {
		u.Batch = api.Portions{api.Portion(strconv.FormatUint(*n, 10))}
	}
	switch c.FailureAction {
	case "pause", "rollback":
		u.OnFailure = api.OnFailure(c.FailureAction)
	case "continue":
		u.Failures = "100%"
	}
	s.try("deploy.update_config", func() { s.Spec.Update = u })
}

func duration(d *types.Duration, fallback time.Duration) api.Duration {
	if d == nil || *d == 0 {
		return api.Duration(fallback)
	}
	return api.Duration(*d)
}

// setHealth makes the health check a readiness check, because Docker does not restart an unhealthy container.
func (s *service) setHealth() {
	const defaultTime, defaultRetries = 30 * time.Second, 3
	c := s.config.HealthCheck
	if c == nil || s.disablesHealthCheck() {
		return
	}
	if s.Spec.Kind != api.KindService {
		s.AddNote(migrate.Ignored, "healthcheck", "only a service has a readiness check")
		return
	}
	h := &api.Health{Image: len(c.Test) == 0, Interval: duration(c.Interval, 0), Timeout: duration(c.Timeout, 0)}
	if c.Retries != nil {
		h.Failures = int(min(*c.Retries, 1000))
	}
	if !h.Image {
		h.Interval, h.Timeout = duration(c.Interval, defaultTime), duration(c.Timeout, defaultTime)
		h.Failures = cmp.Or(h.Failures, defaultRetries)
		line := strings.Join(c.Test[1:], " ")
		h.Command = &api.CommandCheck{Command: line}
		if c.Test[0] == "CMD" {
			h.Command = &api.CommandCheck{Args: migrate.LiteralArgs(c.Test[1:]...)}
		}
		s.texts = append(s.texts, text{"healthcheck.test", line})
	}
	if s.try("healthcheck", func() { s.Spec.Ready = s.Spec.Ready.WithCheck(h) }) {
		s.AddNote(migrate.Changed, "healthcheck", "becomes `ready`: while it fails, the instance is not restarted, "+
			"but its name does not resolve, and a deploy waits for it")
	}
}

func (s *service) disablesHealthCheck() bool {
	c := s.config.HealthCheck
	return c != nil && (c.Disable || len(c.Test) > 0 && c.Test[0] == "NONE")
}

func (s *service) setTriggers(t *types.TriggerConfig) {
	s.Spec.Kind, s.Spec.Isolation = api.KindBatch, api.IsolationFresh
	if t == nil || len(t.Schedule) == 0 {
		return
	}
	c := t.Schedule[0]
	s.Spec.Kind, s.Spec.Schedule = api.KindCron, &api.Schedule{Cron: c.Cron, Zone: c.Timezone}
	if c.Concurrency == "queue" {
		s.Spec.Schedule.Overlap = api.OverlapQueue
	}
	s.Spec.Schedule.Missed = api.MissedOnce
	if c.MissedFires == "skip" {
		s.Spec.Schedule.Missed = api.MissedSkip
	}
	if c.Timezone == "" {
		s.AddNote(migrate.Changed, "triggers.schedule", "has no time zone, and becomes UTC")
	}
	if len(t.Schedule) > 1 {
		s.AddNote(migrate.Missing, "triggers.schedule", "a job has one schedule: copy the job for each of the others")
	}
}
