package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core/preflight"
)

var restartDrills = []drill{
	{"a stalled replacement keeps its room until it is killed", []string{"ordinary/roomy", "balanced/roomy"},
		phase{update: manualStep, script: script(deploySecond, resizeTo(5), afflict(staysUnready, v1, 2),
			hit(2, v1, restart), resizeTo(6), wait(deadline), serve(v2, v1, v1, v1, v1, noVersion),
			cancelRestart, serve(v2, v1, v1, v1, v1, v1))}},
	{"a slow replacement frees the room of its old task", []string{"ordinary/roomy"}, phase{script: script(
		resizeTo(5), afflict(staysUnready, v1, 2), hit(2, v1, restart), wait(deadline/4), resizeTo(6), wait(margin),
		serve(v1, v1, v1, v1, v1, noVersion), heal(2), wait(margin), serve(v1, v1, v1, v1, v1, v1))}},
	{"a replacement gets traffic only while its agent is connected", []string{"balanced:slow-ping/roomy"},
		phase{script: script(func(w *world) {
			joining := disconnectJoiningReplacement(w)
			w.regain(joining.agent)
			w.expect(joining.serves, "it serves soon after its agent is back")
		})}},
	{"it leaves the load balancer again when the old task is back", []string{"balanced:slow-ping/roomy"},
		phase{script: script(func(w *world) {
			old := firstEndpoint(w)
			joining := disconnectJoiningReplacement(w)
			w.miss(old.agent)
			w.regain(old.agent)
			w.expect(!w.upstreams[joining.Id], "the load balancer does not keep it")
		})}},
}

func resizeTo(n int) func(*world) { return func(w *world) { w.scaleTo(n) } }

func cancelRestart(w *world) {
	replacement := find(w.tasks, w.isStuckReplacement)
	for _, t := range w.tasks {
		t.mustRestart = false
	}
	kill(w, replacement)
}

// disconnectJoiningReplacement restarts an instance, and loses the new task's agent while the load balancer adds it.
func disconnectJoiningReplacement(w *world) *task {
	const outage = 10 * time.Second
	w.dependency = dependencyOutage{system: preflight.Balancer, since: w.now, until: w.now.Add(outage)}
	restart(w, firstEndpoint(w))
	w.run(outage / 2)
	joining := find(w.tasks, func(t *task) bool { return t.Proven })
	w.miss(joining.agent)
	w.expect(!w.upstreams[joining.Id], "the load balancer does not keep it")
	return joining
}

// miss disconnects an agent, for less time than Mesos needs to judge it.
func (w *world) miss(a *agent) {
	w.disconnect(a)
	w.listAgents()
	w.run(time.Minute)
}

func (w *world) regain(a *agent) {
	const reactionTime = 10 * time.Second
	w.reconnect(a)
	w.listAgents()
	w.run(reactionTime)
}
