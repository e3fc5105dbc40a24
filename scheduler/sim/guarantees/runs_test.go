package guarantees

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	mesosapi "github.com/mesos/mesos-go/api/v1/lib"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	batchKey     = "shop/devel/bill"
	batchCommand = "./bill"

	reactionTime = 10 * time.Second // within which a disturbance of a run has taken effect
	runTimeLimit = 30 * time.Minute
)

// runState is a state in which a run is disturbed. Only its first command can fail, so a wrong repeat succeeds.
type runState struct {
	name     string
	holdsAt  stage
	retries  int
	fails    bool
	timesOut bool
}

var runStates = []runState{
	{name: "pending", holdsAt: unlaunched},
	{name: "setup", holdsAt: inSetup},
	{name: "running", holdsAt: inCommand},
	{name: "hook", holdsAt: inHook},
	{name: "hook-with-retry", holdsAt: inHook, retries: 1},
	{name: "hook-failed", holdsAt: inHook, fails: true},
	{name: "hook-failed-with-retry", holdsAt: inHook, fails: true, retries: 1},
	{name: "grace-timeout", holdsAt: inHook, timesOut: true},
	{name: "backoff", holdsAt: ended, fails: true, retries: 1},
}

var runDisturbances = map[string]func(*batch){
	"none":     func(*batch) {},
	"cancel":   (*batch).cancel,
	"deploy":   (*batch).deploy,
	"failover": func(b *batch) { b.w.elect() },
	"outage":   (*batch).releaseWithoutLeader,
	"restore":  (*batch).restore,
	"drain": onAttempt(func(b *batch, a *attempt) {
		b.w.request(core.HoldAgents{Hosts: []string{a.agent.host}, Drain: true, DrainTimeout: 1000})
	}),
	"preempt":    onAttempt(func(b *batch, a *attempt) { b.w.request(core.PutJob{Job: b.w.preemptor(a.agent)}) }),
	"lose-agent": onAttempt(func(b *batch, a *attempt) { b.w.powerOff(a.agent) }),
	"kill-executor": onAttempt(func(b *batch, a *attempt) {
		if !a.isReported {
			b.crashes++
		}
		a.destroy()
	}),
}

func onAttempt(apply func(*batch, *attempt)) func(*batch) {
	return func(b *batch) {
		if a := find(b.attempts, func(a *attempt) bool { return !a.hasEnded }); a != nil {
			apply(b, a)
		}
	}
}

// batch is a batch job with one run.
type batch struct {
	w              *world
	state          runState
	hasOldExecutor bool // it reports the outcome only in its terminal update

	attempts    []*attempt
	events      []*record.Event
	run         *record.Run
	deploys     int
	hasResult   bool
	crashes     int // of executors, before they had reported a result
	isCancelled bool
}

func TestRuns(t *testing.T) {
	names := slices.Sorted(maps.Keys(runDisturbances))
	for _, state := range runStates {
		for _, executor := range []string{"new", "old"} {
			for _, first := range names {
				for _, second := range names {
					t.Run(fmt.Sprintf("%s/%s/%s,%s", state.name, executor, first, second), func(t *testing.T) {
						b := &batch{state: state, hasOldExecutor: executor == "old"}
						b.test(t, first, second)
					})
				}
			}
		}
	}
}

func (b *batch) test(t *testing.T, disturbances ...string) {
	var trace bytes.Buffer
	b.w = newWorld(newSetting(&phase{}, &service{}, false), &trace)
	b.w.batch = b
	if v := b.w.try(func() { b.play(disturbances) }).violation; v != nil {
		t.Errorf("guarantee %d: %s\n%s", v.guarantee, v.message, &trace)
	}
}

func (b *batch) play(disturbances []string) {
	w := b.w
	w.startCluster()
	w.elect()
	w.run(stopTime)
	if b.state.holdsAt == unlaunched {
		for _, a := range w.agents {
			w.request(core.HoldAgents{Hosts: []string{a.host}})
		}
	}
	b.deploy()
	w.request(core.StartRuns{Job: batchKey, Runs: []core.NewRun{{}}})
	w.run(reactionTime)
	if !b.isInState() {
		w.fail(violation{0, "the run does not reach its state"})
	}
	for _, name := range disturbances {
		w.tracef("DISTURBANCE %s", name)
		runDisturbances[name](b)
		w.run(reactionTime)
	}
	w.isReleased = true
	w.addAgent()
	for !b.run.State.Terminal() && w.since(epoch) < runTimeLimit {
		w.run(reactionTime)
	}
	b.checkEnd()
}

func (b *batch) isInState() bool {
	if len(b.attempts) == 0 {
		return b.state.holdsAt == unlaunched
	}
	return len(b.attempts) == 1 && b.attempts[0].stage == b.state.holdsAt
}

func (b *batch) deploy() {
	b.deploys++
	b.w.request(core.PutJob{Job: parseOnce([2]int{b.deploys, b.state.retries}, func() fields {
		return fields{"job": batchKey, "kind": "batch", "command": fmt.Sprint(batchCommand, b.deploys),
			"resources": resources(1), "retries": b.state.retries, "restart": fields{"min": retryDelay.String()},
			"after": []fields{{"name": "report", "command": "true"}}}
	})})
}

func (b *batch) cancel() {
	if !b.run.State.Terminal() {
		b.w.request(core.CancelRun{Job: batchKey, Run: b.run.Id})
		b.isCancelled = true
	}
}

// releaseWithoutLeader lets the attempt end while no scheduler is subscribed.
func (b *batch) releaseWithoutLeader() {
	w := b.w
	w.mesos.Closed(w.now, w.subscription.Stream)
	w.wake = time.Time{}
	w.isReleased = true
	w.run(reactionTime)
	w.elect()
}

// restore restores a backup that lacks nothing.
func (b *batch) restore() {
	w := b.w
	writes, events, err := core.BeginIncarnation(maps.All(w.journal), core.Restoration{
		Incarnation: fmt.Sprintf("r%03d", len(b.events)), At: w.now.UnixMilli(), MadeAt: w.now.UnixMilli()})
	w.commit(must(writes, err), events)
	w.elect()
}

func (b *batch) launch(p *process) {
	p.attempt = &attempt{process: p}
	b.attempts = append(b.attempts, p.attempt)
	p.attempt.advance()
}

func (b *batch) nextResult() (result mesosapi.TaskState, exitStatus *int) {
	isFirst := !b.hasResult
	b.hasResult = true
	switch {
	case isFirst && b.state.timesOut:
		return faulted, nil
	case isFirst && b.state.fails:
		return faulted, new(1)
	}
	return finished, new(0)
}

func (b *batch) observe(writes []core.Write, events []*record.Event) {
	for _, write := range writes {
		if r, ok := write.Record.(*record.Run); ok {
			b.run = r
		}
	}
	b.events = append(b.events, events...)
	for _, e := range events {
		b.w.tracef("  %s", strings.Join([]string{e.Type, e.Task, e.Reason, e.Message}, " "))
	}
}
