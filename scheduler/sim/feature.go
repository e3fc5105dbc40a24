package sim

import (
	"hash/fnv"
	"math/rand/v2"
	"slices"
)

// Feature is a kind of work, a setting of jobs or of the cluster, or a kind of fault. Each seed has only some of them
// (swarm testing): with all at once, faults and unschedulable jobs would keep most bugs from being reached.
type Feature string

// These features have code of their own. The tables traits, requestKinds and actions name more.
const (
	always Feature = ""

	withServices  Feature = "services"
	withCrons     Feature = "crons"
	withBatches   Feature = "batches"
	withWorkflows Feature = "workflows"
	withBacklog   Feature = "backlog"

	withAutoscale    Feature = "autoscale"
	withBalancer     Feature = "balancer"
	withDedications  Feature = "dedications"
	withGPUs         Feature = "gpus"
	withIdentity     Feature = "identity"
	withImages       Feature = "images"
	withRoles        Feature = "roles"
	withRunResources Feature = "run-resources"
	withSecrets      Feature = "secrets"
	withStageUsers   Feature = "stage-users"
	withVolumes      Feature = "volumes"

	withFailingTasks Feature = "failing-tasks"
	withLostMessages Feature = "lost-messages"
	withPreemption   Feature = "preemption"
	withPromptLeader Feature = "prompt-leader" // it catches up after most steps
	withRestore      Feature = "restore"
	withSlowMaster   Feature = "slow-master"
)

// allFeatures returns all features, sorted.
func allFeatures() []Feature {
	all := []Feature{withFailingTasks, withLostMessages, withPreemption, withPromptLeader, withRestore, withSlowMaster}
	for _, t := range traits {
		all = append(all, t.feature)
	}
	for _, r := range requestKinds {
		all = append(all, r.feature)
	}
	for _, a := range actions {
		all = append(all, a.feature)
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(f Feature) bool { return f == always })
}

// Swarm returns the options of a seed: a cluster that is mostly small enough to fill up, and 30, 50 or 80% of the
// features. Each feature has its own random source, so that a new one does not change which others a seed has.
func Swarm(seed uint64) Options {
	draw := func(name Feature, n int) int {
		h := fnv.New64a()
		h.Write([]byte(name))
		return rand.New(rand.NewPCG(seed, h.Sum64())).IntN(n)
	}
	opts := Options{Seed: seed, Agents: []int{2, 3, 3, 4, 6, 6, 10, 20}[draw("agents", 8)], Steps: 1500}
	percent := []int{30, 50, 50, 80}[draw("percent", 4)]
	for _, f := range allFeatures() {
		// Most features need services to act on.
		if n := draw(f, 100); n < percent || f == withServices && n < 90 {
			opts.Features = append(opts.Features, f)
		}
	}
	return opts
}

// has reports whether the seed has a feature.
func (w *world) has(f Feature) bool { return f == always || w.features[f] }

// uses is like has, for a caller that then exercises the feature.
func (w *world) uses(f Feature) bool {
	if w.features[f] {
		w.used[f] = true
	}
	return w.has(f)
}

// pick returns one of some values at random.
func pick[T any](w *world, values ...T) T { return values[w.rng.IntN(len(values))] }
