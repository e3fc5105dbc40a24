package sim

import (
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// plainSpec returns a valid spec without traits.
func (w *world) plainSpec(job string, kind api.Kind) *api.Spec {
	spec := &api.Spec{Job: job, Kind: kind, Command: "{}"}
	if kind == api.KindService {
		spec.Instances, spec.Ports, spec.Update = new(w.rng.IntN(6)*w.scale), []string{"http"}, w.failurePolicy()
		spec.Resources = api.Resources{CPUs: 0.5, Memory: pick[api.Bytes](w, 256, 257, 258) * api.MiB}
		return spec
	}
	spec.Resources, spec.Retries = api.Resources{CPUs: 0.3, Memory: 64 * api.MiB}, w.rng.IntN(3)
	if kind == api.KindCron {
		spec.Schedule = &api.Schedule{
			Cron: pick(w, "* * * * *", "*/5 * * * *", dstSchedule), Zone: "Europe/Berlin",
			Overlap:  pick(w, api.OverlapForbid, api.OverlapReplace, api.OverlapAllow, api.OverlapQueue),
			Missed:   pick(w, "", api.MissedSkip, api.MissedOnce, api.MissedAll),
			Deadline: pick(w, 0, seconds(w, 30, 120)), MaxMissed: w.rng.IntN(5),
			SucceedWithin: pick(w, 0, seconds(w, 60, 300)),
		}
	}
	return spec
}

// dstSchedule is a schedule in the hour that a daylight saving change skips or repeats.
const dstSchedule = "30 2 * * *"

// failurePolicy chooses when a deploy fails, and what happens then.
func (w *world) failurePolicy() *api.Update {
	up := &api.Update{
		Deadline:  pick(w, 0, seconds(w, 60, 300)),
		Retries:   pick(w, nil, new(w.rng.IntN(3))),
		Failures:  pick[api.Portion](w, "", "", "", "25%"),
		OnFailure: pick(w, "", "", api.FailurePauses, api.FailureStops),
	}
	if w.chance(8) {
		up.Pulse = seconds(w, 60, 180)
	}
	return up
}

func (u *users) service(job string) *api.Spec {
	spec := u.w.addTraits(u.w.plainSpec(job, api.KindService))
	return withBehaviour(spec, u.randomBehaviour(spec))
}

// randomBehaviour returns the behaviour of a service's tasks. At least half of the services are stable.
func (u *users) randomBehaviour(spec *api.Spec) behaviour {
	w := u.w
	switch n := w.rng.IntN(16); {
	case n > 6 || !w.uses(withFailingTasks):
	case n < 2:
		return behaviour{For: 1000 + w.rng.IntN(60_000), Exit: w.rng.IntN(2)}
	case n == 2:
		return behaviour{For: 1, Exit: 1}
	case spec.Health != nil:
		return pick(w, behaviour{TurnsUnhealthy: true}, behaviour{NeverHealthy: true}, behaviour{Flaps: true})
	}
	return behaviour{}
}

func (u *users) cron(job string) *api.Spec  { return u.runnable(job, api.KindCron, 150_000) }
func (u *users) batch(job string) *api.Spec { return u.runnable(job, api.KindBatch, 30_000) }

// runnable returns the spec of a job whose runs take up to maxMillis.
func (u *users) runnable(job string, kind api.Kind, maxMillis int) *api.Spec {
	w := u.w
	spec, b := w.addTraits(w.plainSpec(job, kind)), behaviour{For: 1 + w.rng.IntN(maxMillis)}
	if w.chance(2) && w.uses(withFailingTasks) {
		b.Exit = 1
	}
	if spec.AutoMemory != nil {
		b.Uses = 20 + w.rng.IntN(200)
	}
	return withBehaviour(spec, b)
}

// The jobs of a backlog.
const (
	smallRuns = "ci/devel/small"
	largeRuns = "data/devel/large"
)

// startBacklog keeps one rack full of small runs for minutes. Soon after, another team starts a large run there.
func (u *users) startBacklog() {
	w := u.w
	if w.checks.hasLiveRun(smallRuns) {
		return
	}
	start := func(job string, cpus float64, priority, runs int) {
		spec := w.plainSpec(job, api.KindBatch)
		spec.Resources.CPUs, spec.Priority, spec.Constraints = cpus, priority, []string{"rack = r0"}
		w.users.submit(u.put(withBehaviour(spec, behaviour{For: 8000 + w.rng.IntN(8000)})))
		w.users.submit(core.StartRuns{Job: job, Runs: make([]core.NewRun, runs)})
	}
	start(smallRuns, 1.1, 0, 24*min(1+len(w.agents)/5, 2))
	w.after(5*time.Second, func() { start(largeRuns, pick(w, 2.3, 3.4), pick(w, 0, 100, 100), 1) })
}
