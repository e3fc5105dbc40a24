package core

import (
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// HoldAgents keeps new tasks off machines, by host name.
type HoldAgents struct {
	Hosts        []string
	Areas        []string // attribute=value: all matching machines, including those that join later
	Drain        bool     // also moves the tasks that run there
	Decommission bool     // drains permanently
	Batch        int      // how many machines to drain at a time; 0: all
	Reason       string
	Until        int64 // when it ends by itself, Unix ms; 0: never
	DrainTimeout int64 // ms after which a drain stops the remaining tasks; 0: never
	Unchecked    bool  // the stops of a drain go without a preflight
	Selection    HostSelection
}

// HostSelection is how a user has chosen the hosts of a request.
type HostSelection uint8

// Only a request for hosts that are selected by name may replace their other holds.
const (
	SelectedByName HostSelection = iota
	SelectedByCondition
)

func (HoldAgents) cost() int { return 1 }

func (op HoldAgents) subject(*requests) subject {
	return subject{object: strings.Join(slices.Concat(op.Areas, op.Hosts), " ")}
}

func (op HoldAgents) apply(rq *requests) (Result, *Error) {
	rq.noteReason(op.Reason, op.Until)
	if op.DrainTimeout != 0 {
		rq.note("deadline", formatMillis(op.DrainTimeout))
	}
	if op.Batch != 0 {
		rq.note("batch", op.Batch)
	}
	if op.Unchecked {
		rq.note("unchecked", true)
	}
	op.Until = rq.stepTime(op.Until)
	return rq.holds.hold(op, rq.actor)
}

// ReleaseAgents ends the requests for areas, and the drains of hosts. A host without a drain loses its other holds.
type ReleaseAgents struct{ Hosts, Areas []string }

func (ReleaseAgents) cost() int { return 1 }

func (op ReleaseAgents) subject(*requests) subject {
	return subject{object: strings.Join(slices.Concat(op.Areas, op.Hosts), " ")}
}

func (op ReleaseAgents) apply(rq *requests) (Result, *Error) { return rq.holds.release(op) }

// StopWork suspends kinds of work in the whole cluster.
type StopWork struct {
	Kinds  []api.Work
	Reason string
	Until  int64 // when it ends by itself, Unix ms; 0: never
}

func (StopWork) cost() int                    { return 1 }
func (op StopWork) subject(*requests) subject { return subject{object: joinWorkKinds(op.Kinds)} }

func (op StopWork) apply(rq *requests) (Result, *Error) {
	rq.noteReason(op.Reason, op.Until)
	op.Until = rq.stepTime(op.Until)
	return rq.stops.stop(op, rq.actor)
}

// ResumeWork resumes suspended kinds of work.
type ResumeWork struct{ Kinds []api.Work }

func (ResumeWork) cost() int                    { return 1 }
func (op ResumeWork) subject(*requests) subject { return subject{object: joinWorkKinds(op.Kinds)} }

func (op ResumeWork) apply(rq *requests) (Result, *Error) { return rq.stops.resume(op, rq.actor) }

// SetQuota limits the resources of a team's jobs. A nil allowance is unlimited.
type SetQuota struct {
	Team              string
	Production, Other *record.Allowance
	Weight            uint32 // in hundredths; 0: 100
	// These keep a part of the current quota.
	KeepProduction, KeepOther, KeepWeight bool
}

func (SetQuota) cost() int                       { return 1 }
func (op SetQuota) subject(rq *requests) subject { return teamSubject(op.Team, rq.quotas.fields) }

func (op SetQuota) apply(rq *requests) (Result, *Error) { return rq.quotas.set(op, rq.actor) }

// RemoveQuota lifts the quota of a team.
type RemoveQuota struct{ Team string }

func (RemoveQuota) cost() int                       { return 1 }
func (op RemoveQuota) subject(rq *requests) subject { return teamSubject(op.Team, rq.quotas.fields) }

func (op RemoveQuota) apply(rq *requests) (Result, *Error) { return rq.quotas.remove(op, rq.actor) }

// Rebalance moves instances of services to improve their spread.
type Rebalance struct {
	Jobs []string
	Plan bool // only report what would move
}

func (Rebalance) cost() int { return unknownCost }

func (op Rebalance) subject(*requests) subject {
	return subject{object: truncateAudit(strings.Join(op.Jobs, " ")), preview: op.Plan}
}

func (op Rebalance) apply(rq *requests) (Result, *Error) { return rq.services.rebalanceNow(op) }

// StepDown records a request for the leader to hand over. It does so once the record is durable.
type StepDown struct{}

func (StepDown) cost() int                    { return 1 }
func (StepDown) subject(rq *requests) subject { return subject{object: rq.leader.GetScheduler()} }

func (StepDown) apply(rq *requests) (Result, *Error) {
	rq.emit(&record.Event{Type: "scheduler.stepping_down", Object: rq.leader.Scheduler})
	return Result{Changed: true}, nil
}
