package core

import (
	"cmp"
	"fmt"

	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/scheduler/core/instance"
	"github.com/perigee-sched/perigee/scheduler/core/reconcile"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
)

// A change that replaces no task is judged by the instances that it adds, or has never got ready. It names the others.

// demand is what such a change asks of the instances.
type demand struct {
	since         int64             // when it was requested
	version       reconcile.Version // that they have to run; None for any
	isScale       bool              // it has no spec, so it asks for every instance, and deploys are not its concern
	isDeploy      bool              // only findDoubt judges a deploy
	resumes       bool              // it starts all instances, so none is excused
	needsOneReady bool              // damaged instances are excused only while another one is ready
}

func (j *job) demandOfSpec(since int64, resumes bool) demand {
	return demand{since: since, version: j.target().class.version(), resumes: resumes}
}

func demandOfScale(since int64) demand { return demand{since: since, isScale: true} }

// maxNamedInstances is how many instances a message names.
const maxNamedInstances = 3

// instanceTally counts the instances of a service by their state.
type instanceTally struct {
	ready    int      // and confirmed
	damaged  []uint32 // see isDamaged
	failing  int      // crash-looping
	blocked  int      // per-agent, on a full or unreachable agent
	optional int      // pending, above autoscale.min
	starting int      // all others

	awaited   []awaitedInstance // the failing, blocked and starting ones
	tolerated int               // update.failures
	example   *task             // of the first instance that is failing, blocked or starting; may be nil
	doubt     *task             // see findDoubt
}

type awaitedInstance struct {
	number uint32
	task   *task // of the demanded version; may be nil
}

// tallyInstances counts the instances for a change. A paused job has none to wait for.
func (s *state) tallyInstances(j *job, d demand) instanceTally {
	cl, n := j.target().class, int(j.rec.Instances)
	tally := instanceTally{tolerated: cl.spec.Update.Failures.AtMost(n), doubt: s.findDoubt(j, d)}
	if tally.doubt == nil && d.isScale {
		tally.doubt = s.findStoppingSurplus(j)
	}
	if j.rec.Paused {
		return tally
	}
	for position := range n {
		switch number := j.rec.InstanceAt(position); {
		case j.isReadyFor(number, d.version):
			if tally.doubt == nil || s.isVouchedFor(j.readyTask(number, d.version)) {
				tally.ready++
			}
		case s.excuses(j, number, d):
			tally.damaged = append(tally.damaged, number)
		default:
			t := j.slot(number).newest()
			if d.version != reconcile.None {
				t = j.slot(number).onVersion(d.version)
			}
			tally.add(number, t, cl, s.isCrashLooping(t))
		}
	}
	hasLostAll := tally.ready == 0 && d.needsOneReady
	keepsSurplus := tally.doubt != nil && s.serves(tally.doubt) // for a remaining instance
	if len(tally.damaged) > 0 && (hasLostAll || keepsSurplus) {
		tally.starting++
		first := awaitedInstance{tally.damaged[0], j.slot(tally.damaged[0]).newest()}
		tally.awaited = append(tally.awaited, first)
		tally.example = cmp.Or(tally.example, first.task)
	}
	return tally
}

// excuses reports whether a change does not wait for an instance that is not ready.
func (s *state) excuses(j *job, number uint32, d demand) bool {
	if !d.isScale {
		return !d.resumes && s.isDamaged(j, number)
	}
	state := j.slot(number).state()
	return state.Served != reconcile.None && state.Exit != instance.Paused
}

// add counts an instance that is not ready. t is its task of the class, or nil.
func (c *instanceTally) add(number uint32, t *task, cl *class, isCrashLooping bool) {
	switch autoscale := cl.spec.Autoscale; {
	case t == nil:
		c.starting++
	case isCrashLooping:
		c.failing++
	case autoscale != nil && !t.launched() && int(t.rec.Instance) >= autoscale.MinInstances():
		c.optional++
		return
	case cl.spec.PerAgent && (!t.launched() || t.rec.State == taskUnreachable):
		c.blocked++
	default:
		c.starting++
	}
	c.awaited = append(c.awaited, awaitedInstance{number, t})
	if c.example == nil {
		c.example = t
	}
}

// isComplete reports whether there is nothing left to wait for.
func (c instanceTally) isComplete() bool {
	return c.starting == 0 && c.failing+c.blocked <= c.tolerated && c.doubt == nil
}

// isDamaged reports whether an instance is not ready for a reason that the job's spec has nothing to do with: its
// version has succeeded, and the instance has served it, or is not one that the spec asks for.
func (s *state) isDamaged(j *job, number uint32) bool {
	slot, cl := j.slot(number), j.target().class
	if cl.version() != j.stableVersion() || slot.onOtherVersion(cl.version()) != nil {
		return false
	}
	state := slot.state()
	hasServed := state.Served != reconcile.None
	if hasServed && state.Exit != instance.Paused {
		return true
	}
	if !hasServed && j.specAsksFor(number) {
		return false
	}
	return s.isBrokenOrAway(slot)
}

// specAsksFor reports whether an instance exists because of the spec, and not of a new agent or a temporary scale.
func (j *job) specAsksFor(number uint32) bool {
	switch timed := j.rec.TimedScale(); {
	case timed == nil:
		return !j.isPerAgent()
	case j.autoscale() != nil:
		return int(number) < j.autoscale().MinInstances()
	default:
		return number < timed.Instances
	}
}

// describeDamaged names instances that a change has not waited for; "" if there are none.
func (s *state) describeDamaged(j *job, numbers []uint32) string {
	if len(numbers) == 0 {
		return ""
	}
	details := english.ListFunc(numbers, maxNamedInstances, func(number uint32) string {
		t := j.slot(number).newest()
		if t == nil {
			return fmt.Sprintf("instance %d is waiting for its last task to stop", number)
		}
		if s.isCrashLooping(t) {
			return fmt.Sprintf("instance %d is crash-looping", number)
		}
		return fmt.Sprintf("instance %d is %s", number, steps.DescribeTask(j.rec, t.rec, t.rec.CheckFailure()))
	})
	return validText(fmt.Sprintf("%d of %d instances are not ready, regardless of this change: %s",
		len(numbers), j.rec.Instances, details))
}

// describeMissing names the instances that a complete tally does without.
func (s *state) describeMissing(j *job, tally instanceTally) string {
	if tally.example == nil {
		return s.describeDamaged(j, tally.damaged)
	}
	return fmt.Sprintf("%d of %d instances are not ready, such as instance %d, which is tolerated",
		int(j.rec.Instances)-tally.ready, j.rec.Instances, tally.example.rec.Instance)
}
