package sim

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// trait is a setting that a feature gives to one in so many specs.
type trait struct {
	feature Feature
	oneIn   int
	kind    api.Kind // "" for any
	// set must not modify what the spec refers to, apart from its Update.
	set func(*world, *api.Spec)
}

// traits are applied in order. Only validation decides which of them go together.
var traits = []trait{
	{withImages, 3, "", func(w *world, s *api.Spec) {
		s.Image = fmt.Sprintf("registry.example.com/app@sha256:%064x", w.now.Minute()) // a new build each minute
		s.Containerizer = pick(w, api.ContainerizerMesos, api.ContainerizerDocker)
	}},
	{"per-agent", 3, api.KindService, func(_ *world, s *api.Spec) { s.PerAgent, s.Instances = true, nil }},
	{withAutoscale, 3, api.KindService, addAutoscale},
	{withVolumes, 1, "", addVolumes},

	{"large-tasks", 2, "", func(w *world, s *api.Spec) { s.Resources.CPUs = pick(w, 1, 1.5, 1.5, 3, 3, 3.5, 5) }},
	{withGPUs, 5, "", func(_ *world, s *api.Spec) { s.Resources.GPUs = 1 }},
	{"processes", 4, "", func(w *world, s *api.Spec) {
		image, extra := pick(w, "", s.Image), &api.Resources{CPUs: 0.4, Memory: api.GiB, Disk: 20 * api.MiB}
		extra.GPUs = s.Resources.GPUs
		s.Sidecars = []api.Sidecar{{Name: "proxy", Image: image, Command: "proxy", Resources: extra}}
		s.After = []api.Hook{{Name: "report", Image: image, Command: "report", Resources: extra}}
	}},
	{"many-ports", 5, "", func(_ *world, s *api.Spec) { s.Ports = strings.Fields("http a b c d e f g h i j k") }},
	{"fixed-ports", 3, "", func(w *world, s *api.Spec) {
		if s.Ports == nil {
			s.Ports = []string{"http"}
		}
		s.PortMappings = map[string]api.PortMapping{"http": {Host: firstPort + pick(w, 3, 3, 3, 7, 7, agentPorts)}}
	}},
	{withImages, 4, "", func(_ *world, s *api.Spec) { s.Network = api.NetworkBridge }},
	{"priority", 1, "", func(w *world, s *api.Spec) { s.Priority = w.rng.IntN(3) }},

	{"constraints", 3, "", func(w *world, s *api.Spec) {
		s.Constraints = []string{pick(w, "rack = r0", "zone = z0", "zone = z1", "zone = z1", "zone = nowhere")}
	}},
	{withDedications, 3, "", askForDedicated},
	{withRoles, 1, "", addRole},
	{"prefer", 2, "", func(w *world, s *api.Spec) { s.Prefer = []string{pick(w, "rack = r0", "zone = z1")} }},
	{"limits", 3, "", func(w *world, s *api.Spec) { s.Limits = map[string]int{anyDomain(w): 1 + w.rng.IntN(2)} }},
	{"spread", 2, "", func(w *world, s *api.Spec) { s.Spread = pick(w, "rack", "rack", "host", "zone, rack") }},
	{"min-share", 4, "", func(_ *world, s *api.Spec) { s.MinShare = map[string]api.Portion{"zone = z0": "50%"} }},
	{"near", 5, "", func(w *world, s *api.Spec) { s.Near = anyRelation(w) }},
	{"apart", 3, "", func(w *world, s *api.Spec) { s.Apart = anyRelation(w) }},

	{"health", 2, api.KindService, func(w *world, s *api.Spec) {
		s.Health = &api.Health{TCP: &api.TCPCheck{Port: "http"}, Startup: seconds(w, 30, 90)}
	}},
	{"delays", 4, "", func(w *world, s *api.Spec) {
		s.Ready = &api.Ready{After: new(seconds(w, 0, 20)), Successes: pick(w, 0, 0, 2)}
	}},
	{"health", 2, api.KindService, func(_ *world, s *api.Spec) {
		s.Ready = s.Ready.WithCheck(&api.Health{TCP: &api.TCPCheck{Port: "8081"}})
	}},
	{"delays", 4, "", func(w *world, s *api.Spec) {
		s.Stop = &api.Stop{Drain: new(seconds(w, 1, 8)), Grace: new(seconds(w, 5, 20))}
	}},
	{"delays", 4, "", func(w *world, s *api.Spec) {
		s.Restart = &api.Restart{Min: seconds(w, 1, 20), Max: seconds(w, 120, 400), Reset: seconds(w, 90, 400)}
	}},
	{"unreachable", 3, "", func(w *world, s *api.Spec) {
		s.Unreachable = pick(w, &api.Unreachable{Never: true}, &api.Unreachable{ReplaceAfter: seconds(w, 1, 120)})
	}},
	{withBalancer, 1, api.KindService, addBalancer},
	{"announcements", 2, api.KindService, func(_ *world, s *api.Spec) {
		s.Announce = &api.Announce{ServerSet: "zk://zk:2181/" + s.Job, Wait: true}
	}},
	{withSecrets, 3, "", func(w *world, s *api.Spec) {
		s.Secrets = map[string]api.Secret{"PASSWORD": {From: "db#password", OnChange: pick(w, "", api.SecretByDeploy)}}
		s.Secrets["KEY"] = api.Secret{From: "vault:kv/team#key"}
	}},
	{withIdentity, 3, "", func(_ *world, s *api.Spec) { s.Identity = &api.Identity{API: true} }},

	{"blue-green", 3, api.KindService, func(w *world, s *api.Spec) {
		s.Update.Strategy, s.Update.Keep = api.StrategyBlueGreen, new(seconds(w, 5, 900))
	}},
	{"canary", 2, api.KindService, addCanary},
	{"before", 2, api.KindService, addBefore},
	{"stop-first", 2, api.KindService, func(_ *world, s *api.Spec) { s.Update.StopFirst = true }},
	{"update-limits", 2, api.KindService, func(w *world, s *api.Spec) {
		s.Update.Batch = pick(w, []api.Portions{{"1"}, {"50%"}, {"100%"}, {"1", "2"}}...)
	}},
	{"update-limits", 2, api.KindService, func(w *world, s *api.Spec) { s.Update.Surge = anyPortion(w) }},
	{"update-limits", 2, api.KindService, func(w *world, s *api.Spec) { s.Update.MaxUnavailable = anyPortion(w) }},
	{"availability", 2, api.KindService, func(w *world, s *api.Spec) {
		s.Availability = &api.Availability{Min: anyPortion(w)}
	}},

	{"max-running", 1, api.KindBatch, func(w *world, s *api.Spec) { s.MaxRunning = 1 + w.rng.IntN(2) }},
	{"auto-memory", 2, "", func(w *world, s *api.Spec) {
		s.Parameters = map[string]api.Parameter{"suite": {Default: new("all")}}
		s.AutoMemory = pick(w, &api.AutoMemory{},
			&api.AutoMemory{By: "suite", Margin: "50%", Min: 48 * api.MiB, Max: api.GiB})
	}},
	{withRunResources, 2, "", addMaxResources},
	{"isolation", 2, "", func(_ *world, s *api.Spec) { s.Isolation = api.IsolationFresh }},
}

// apply sets the trait unless that makes the spec invalid, and reports whether the spec has changed.
func (t trait) apply(w *world, spec *api.Spec) bool {
	if t.kind != "" && t.kind != spec.Kind {
		return false
	}
	next := *spec
	if spec.Update != nil {
		next.Update = new(*spec.Update)
	}
	t.set(w, &next)
	if reflect.DeepEqual(&next, spec) || len(next.Validate()) > 0 {
		return false
	}
	*spec = next
	return true
}

// addTraits gives a valid spec some of the traits of the seed's features.
func (w *world) addTraits(spec *api.Spec) *api.Spec {
	var applied []Feature
	for _, t := range traits {
		if w.has(t.feature) && w.chance(t.oneIn) && t.apply(w, spec) {
			w.used[t.feature] = true
			applied = append(applied, t.feature)
		}
	}
	w.generated.specPairs.add(applied)
	return spec
}

func seconds(w *world, from, to int) api.Duration {
	return api.Duration(time.Duration(from+w.rng.IntN(to-from)) * time.Second)
}

func anyDomain(w *world) string { return pick(w, "host", "host", "rack") }

func anyPortion(w *world) api.Portion { return pick[api.Portion](w, "1", "50%") }

func anyRelation(w *world) map[string]string {
	return map[string]string{pick(w, w.users.anyService(), w.users.anyJob(), "team/prod/service-*"): anyDomain(w)}
}

func addCanary(w *world, s *api.Spec) {
	s.Update.Strategy = api.StrategyCanary
	for _, instances := range []api.Portion{"1", "50%"}[:1+w.rng.IntN(2)] {
		step := api.Step{Instances: instances, Manual: w.chance(4), Bake: pick(w, 0, seconds(w, 1, 60))}
		if !w.chance(4) {
			step.Checks = &api.Checks{Failures: pick[api.Portion](w, "", "0"), Healthy: w.chance(4)}
		}
		if step.Checks != nil && !w.chance(4) {
			step.Checks.Gate = &api.Gate{
				URL: "http://gate/", Interval: api.Duration(5 * time.Second), Deadline: api.Duration(3 * time.Minute),
			}
		}
		s.Update.Steps = append(s.Update.Steps, step)
	}
}
