package sim

import (
	"cmp"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/preflight"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Each other system is down for one in systemCycle periods.
const (
	systemPeriod = 40 * time.Second
	systemCycle  = 3
)

// hangTime is how long a check of a system that is down takes.
const hangTime = 5 * time.Second

// checkSystem responds to a preflight. A system that is down hangs, and some results are lost.
func (s *schedulerProcess) checkSystem(p core.Preflight) {
	w, leadership := s.w, s.core
	report, delay := core.ReportPreflight{Preflight: p}, 10*time.Millisecond
	period := w.now.UnixMilli()/systemPeriod.Milliseconds() + int64(p.System)
	if !w.calm && period%systemCycle == 0 {
		w.trace("system %d is down for %s", p.System, p.Job)
		if w.chance(8) {
			return
		}
		report.Failures, delay = []preflight.Failure{{Problem: "it is down"}}, hangTime
	}
	w.generated.operations["ReportPreflight"] = true
	w.after(delay, func() {
		s.whenRunning(func() {
			if s.core == leadership {
				s.inbox = append(s.inbox, core.Request{Op: report})
			}
		})
	})
}

// checkSystemsWork checks that the leader has last heard good news of what the replacement of a stopped task needs.
func (d *decision) checkSystemsWork(t *record.Task) {
	j := d.job(t.Job)
	next := d.deploy(t.Job, j.Deploy)
	before, _ := d.previous[record.JobKey(t.Job)].(*record.Job)
	if next.TaskGeneration() != t.Successor || before != nil && before.Deploy != j.Deploy {
		return
	}
	spec := d.layout().targetOf(j)
	upstreams, _ := d.decoded[record.UpstreamsKey(t.Job)].(*record.Upstreams)
	for system, isNeeded := range []bool{
		preflight.Vault:    len(spec.VaultPaths()) > 0,
		preflight.Registry: spec.Image != "" && !d.replacementHasImage(t, spec.Image),
		preflight.Balancer: spec.Balancer != nil && upstreams.Has(t.Id),
	} {
		p := core.Preflight{DeployOf: core.DeployOf{Job: t.Job, Number: j.Deploy}, System: preflight.System(system)}
		if isNeeded && !d.working[p] {
			d.c.fail("no voluntary stop during an outage: %s is stopped (%s), and system %d is not known to work",
				t.Id, t.GetStopReason(), system)
		}
	}
}

type agentImage struct{ agent, image string }

func (d *decision) observePulls() {
	if !d.c.w.has(withImages) {
		return
	}
	for _, wr := range d.Writes {
		if t, ok := wr.Record.(*record.Task); ok && t.RunningAt != 0 && d.deploy(t.Job, t.Deploy) != nil {
			d.c.tasks.pulled[agentImage{t.Agent, d.layout().specOf(t).Image}] = true
		}
	}
}

// replacementHasImage reports whether an image has run where a stopped task keeps a place for its replacement.
func (d *decision) replacementHasImage(t *record.Task, image string) bool {
	return d.c.tasks.pulled[agentImage{cmp.Or(t.GetHeldAgent(), t.Agent), image}]
}
