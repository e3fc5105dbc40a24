package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
)

// marginDrills take the rules of deadlines and pulses to their edges, and to where two of them meet.
var marginDrills = []drill{
	{"update.failures tolerates no stuck instance", with("failures-1", ordinaryKinds...), phase{script: script(
		deployStuck, failsAfter(deadline))}},
	{"full agents count against update.failures", []string{"per-agent:failures-1/full"}, phase{script: script(
		hit(1, v1, preempt), hit(2, v1, preempt), deploySecond, failsAfter(2*deadline))}},
	{"an agent that is away at the deadline counts", []string{"per-agent:late-replace/full"}, phase{script: script(
		hit(1, v1, cutPower), deploySecond, failsAfter(deadline))}},
	{"an agent that is lost under a new task counts", []string{"per-agent/full"}, phase{script: script(
		deployWith(killsAgent, 0), endsAs(rolledBack))}},
	{"it starts over although others wait for their turn", []string{"ordinary:batch-all:surge-1/roomy"},
		phase{script: script(deployAllStuck, wait(deadline*3/4), hit(0, v2, drain), failsAfter(deadline))}},
	{"it starts over although others wait for room", []string{"ordinary:batch-all:unavailable-0/full"},
		phase{script: script((*world).addAgent, deployAllStuck, wait(deadline*3/4),
			func(w *world) { cutPower(w, newTask(w)) }, failsAfter(deadline))}},
	{"it starts over although another waits for its machine", []string{"stop-first:batch-all:never-replace/roomy"},
		phase{script: script(hit(2, v1, cutPower), deployStuck, wait(deadline*3/4), hit(1, v2, drain),
			failsAfter(deadline))}},
	{"it goes on if another has been trying for longer", []string{"ordinary:batch-all/roomy"}, phase{script: script(
		afflict(staysUnready, v2, 0, 1), deploySecond, wait(deadline/2), hit(1, v2, drain), failsAfter(deadline/2))}},
	{"it runs despite a fault if the version crashes", []string{"ordinary:never-replace/roomy"}, phase{script: script(
		retryWithoutEnd, hit(2, v1, cutPower), deployCrashing, failsAfter(deadline))}},
	{"it stands for the lost machine of a task that has recovered", []string{"stop-first:never-replace/full"},
		phase{update: lenientBake, script: script(deploySecond, hit(0, v2, crashOnly), hit(0, v2, cutPower),
			lasts(3*deadline))}},
	{"it stands for a mass outage", []string{"ordinary/roomy"}, phase{script: script(
		loseAllAgents, deploySecond, lasts(deadline+margin))}},
	{"it stands while another system is down", []string{"stop-first:extras/full"}, phase{script: script(
		takeDown(preflight.Vault, 2*deadline), deploySecond, lasts(2*deadline-margin), wait(margin),
		endsAs(succeeded))}},
	{"it stands while a rollback waits for its load balancer", []string{"balanced/roomy"}, phase{script: script(
		deploySecond, endsAs(succeeded), takeDown(preflight.Balancer, 2*deadline), rollBack, lasts(2*deadline-margin),
		wait(margin), endsAs(succeeded))}},
	{"it stands while the job is paused", []string{"ordinary/roomy"}, phase{script: script(
		deployStuck, wait(deadline/2), pauseTasks, lasts(2*deadline), resumeTasks, lasts(deadline/2-margin))}},
	{"it stands until a promotion", ordinaryKinds, phase{update: manualStep, script: script(deploySecond,
		lasts(2*deadline), afflict(staysUnready, v2, 0), hit(0, v2, crashOnly), failsAfter(deadline))}},
	{"half of a short deadline is left after a stop", []string{"ordinary/roomy"},
		phase{update: fields{"deadline": "40s"}, script: script(mayFail, leaves(20*time.Second, 35*time.Second,
			func(w *world) { pauseDeploy(w); resumeDeploy(w) }))}},
	{"half a minute is left after a failover", []string{"ordinary/roomy"}, phase{update: fields{"deadline": "100s"},
		script: script(mayFail, leaves(30*time.Second, 95*time.Second, (*world).elect))}},
	{"resuming forgives a missed deadline", ordinaryKinds, phase{update: pausesOnFailure, script: script(deployStuck,
		wait(deadline), isWaiting, resumeDeploy, wait(deadline-margin), goesOn, wait(margin), isWaiting)}},

	{"a deploy pauses as soon as its pulse is overdue", ordinaryKinds, phase{update: pulsedStep, script: script(
		wait(2*pulseTime), deploySecond, wait(pulseTime-margin), goesOn, wait(margin), isWaiting)}},
	{"each pulse lasts for a whole interval", ordinaryKinds, phase{update: pulsedStep, script: script(deploySecond,
		wait(pulseTime-margin), (*world).pulse, wait(pulseTime-margin), goesOn, wait(margin), isWaiting)}},
	{"resuming continues a deploy that needs a pulse", ordinaryKinds, phase{update: pulsedStep, script: script(
		deploySecond, pauseDeploy, wait(2*pulseTime), resumeDeploy, wait(pulseTime-margin), goesOn)}},
	{"resuming its job continues a deploy that needs a pulse", []string{"ordinary/roomy"},
		phase{update: pulsedStep, script: script(deploySecond, pauseTasks, wait(2*pulseTime), resumeTasks,
			wait(pulseTime-margin), goesOn)}},
}

// pulsedStep waits for a promotion, so that nothing but the pulse is due.
var pulsedStep = withFields(manualStep, fields{"pulse": pulseTime.String()})

func withFields(base, more fields) fields {
	all := fields{}
	merge(all, base)
	merge(all, more)
	return all
}

func isWaiting(w *world) { w.expect(isDeploying(w) && isSuspended(w.rollout), "the deploy is paused") }
func goesOn(w *world)    { w.expect(isDeploying(w) && !isSuspended(w.rollout), "the deploy goes on") }

func pauseTasks(w *world)  { w.request(core.PauseJob{Job: serviceKey}) }
func resumeTasks(w *world) { w.request(core.ResumeJob{Job: serviceKey}) }

// retryWithoutEnd changes the first version in place, so that only a deadline ends the attempts of an instance.
func retryWithoutEnd(w *world) {
	w.retries = 1000
	w.file.owner++
	w.deployFile()
	w.baseline = len(w.deploys)
}

func loseAllAgents(w *world) {
	for _, a := range w.agents {
		w.disconnect(a)
	}
	w.listAgents()
}

func takeDown(system preflight.System, d time.Duration) func(*world) {
	return func(w *world) { w.dependency = dependencyOutage{system: system, since: w.now, until: w.now.Add(d)} }
}

// leaves interrupts a stuck deploy when some time has elapsed, and expects how much is left after that.
func leaves(left, elapsed time.Duration, interrupt func(*world)) func(*world) {
	return func(w *world) {
		const precision = 3 * time.Second
		deployAllStuck(w)
		w.run(elapsed)
		interrupt(w)
		lasts(left - precision)(w)
		w.run(2 * precision)
		w.expect(w.latest().isUndone, "the deploy fails after "+left.String())
	}
}
