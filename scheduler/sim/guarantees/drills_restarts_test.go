package guarantees

import (
	"time"

	"github.com/perigee-sched/perigee/scheduler/core/preflight"
)

var restartDrills = []drill{
	{"a stalled replacement yields, and its old task keeps serving", []string{"ordinary/roomy", "balanced/roomy"},
		phase{update: manualStep, script: script(deploySecond, resizeTo(5), afflict(staysUnready, v1, 2),
			hit(2, v1, restart), wait(deadline/4), resizeTo(6), wait(deadline), serve(v2, v1, v1, v1, v1, v1))}},
	{"outside a deploy, a slow replacement keeps its room", []string{"ordinary/roomy"}, phase{script: script(
		resizeTo(5), afflict(staysUnready, v1, 2), hit(2, v1, restart), wait(deadline/4), resizeTo(6), wait(margin),
		serve(v1, v1, v1, v1, v1, noVersion), heal(2), wait(margin), serve(v1, v1, v1, v1, v1, v1))}},
	{"a replacement gets traffic only while its agent is connected", []string{"balanced:slow-ping/roomy"},
		phase{script: script(disconnectJoiningReplacement)}},
}

func resizeTo(n int) func(*world) { return func(w *world) { w.scaleTo(n) } }

// disconnectJoiningReplacement loses an agent for a minute, while the load balancer is slow to add its task.
func disconnectJoiningReplacement(w *world) {
	const outage, poll = 10 * time.Second, 5 * time.Second
	w.dependency = dependencyOutage{system: preflight.Balancer, since: w.now, until: w.now.Add(outage)}
	restart(w, firstEndpoint(w))
	w.run(outage / 2)
	joining := find(w.tasks, func(t *task) bool { return t.Proven })
	w.disconnect(joining.agent)
	w.listAgents()
	w.run(time.Minute)
	w.expect(!w.upstreams[joining.Id], "the load balancer does not keep it")
	w.reconnect(joining.agent)
	w.listAgents()
	w.run(2 * poll)
	w.expect(joining.serves, "it serves soon after its agent is back")
}
