package core

import (
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Cost is an amount of work. It is counted, not timed, so it is the same on every machine.
type Cost struct {
	// Units counts records, events, visited runs and tasks, and parsed values. One is about half a microsecond.
	Units int
	// Bytes is the size of the records and events that are written.
	Bytes int
}

func (w Cost) plus(o Cost) Cost  { return Cost{w.Units + o.Units, w.Bytes + o.Bytes} }
func (w Cost) minus(o Cost) Cost { return Cost{w.Units - o.Units, w.Bytes - o.Bytes} }
func (w Cost) below(o Cost) bool { return w.Units < o.Units && w.Bytes < o.Bytes }

// Costs of operations, in units.
const (
	unitsPerWrite   = 16
	unitsPerEvent   = 4
	unitsPerTimer   = 1
	slotsPerUnit    = 2   // instances of a service that is reconciled
	unitsPerInstant = 2   // finding an instant of a schedule
	unitsPerParking = 8   // moving a waiting run between heaps
	visitsPerUnit   = 8   // runs, tasks or dependencies that are only read
	parsedPerUnit   = 4   // bytes of JSON
	checkedPerUnit  = 64  // bytes of parameters
	hashedPerUnit   = 256 // bytes of items
	bytesPerUnit    = 52  // written bytes that take as long as a unit
	unitsPerClass   = 32  // preparing a deploy
	unitsPerCheck   = 8   // admitting a job or a task of a workflow
)

// scanBudget limits the scans of all agents that one check for preemption starts; see Placer.Visits.
const scanBudget = 200_000

// timerBudget limits a step's work on timers, in units: enough to change about 200 tasks.
const timerBudget = 4_000

// costOf returns a budget that allows a number of units, or as many bytes as take the same time.
func costOf(units int) Cost { return Cost{Units: units, Bytes: units * bytesPerUnit} }

var (
	// stepBudget is the cost beyond which a step defers all work that can wait, however small.
	stepBudget = costOf(20_000)
	// backlogBudget limits a step's backlog work: enough to start 125 runs. It is checked after each piece of work, so
	// a step may exceed it by one piece, such as one record.
	backlogBudget = costOf(5_000)
	// turnBudget limits one team's turn.
	turnBudget = costOf(2_500)
	// pruneBudget limits a step's work on dropping expired records.
	pruneBudget = backlogBudget
)

// Upper bounds on the cost of a step; see Core.StepCost.
var (
	// MaxStepCost bounds a step without inputs, apart from launching small tasks and from crons that are due.
	MaxStepCost = Cost{Units: 100_000, Bytes: 6 << 20}
	// MaxRequestCost bounds the additional cost of one request about runs.
	MaxRequestCost = Cost{Units: 500_000, Bytes: MaxRequestInput + 8<<20}
)

// budget tracks the cost of one step.
type budget struct {
	spent   Cost // total; Bytes is an estimate
	backlog Cost // the share spent on the backlog
	turnEnd Cost // the value of spent at which the current turn ends

	instanceChanges    int // see takeInstanceChange
	unreachableChanges int // see reviewUnreachable
	lossVisits         int // see findPlaceAfterLoss

	congested  bool // see Congested
	jobRemoved bool // retention must purge removed jobs' records from its lists, in one pass
}

func (l *ledger) charge(units int)  { l.costs.spent.Units += units }
func (l *ledger) chargeBytes(n int) { l.costs.spent.Bytes += n }

// overBudget reports whether the step has done so much that work which can wait should go to the backlog.
func (l *ledger) overBudget() bool { return !l.costs.spent.below(stepBudget) }

// turnOver reports whether work from the backlog has to stop. Check it after making progress, not before.
func (l *ledger) turnOver() bool { return !l.costs.spent.below(l.costs.turnEnd) }

// estimateSize returns the approximate encoded size of a run or a task, and 0 for other records, which the backlog
// rarely writes. The exact size would cost as much as encoding.
func estimateSize(m Record) int {
	const fixed = 300
	switch m := m.(type) {
	case *record.Run:
		return fixed + storedInput(m) + len(m.Values) + len(m.Reason) + progressSize(m.Progress)
	case *record.Task:
		return fixed + len(m.Timeline) + len(m.Message) + len(m.GetProcesses())
	}
	return 0
}

// StepUnits returns the units of StepCost alone, which takes no time.
func (c *Core) StepUnits() int { return c.costs.spent.Units }

// StepCost returns the cost of the last step. It measures the encoded records and events, so it is meant for tests and
// simulations, not for every step of a scheduler.
func (c *Core) StepCost() Cost {
	w := Cost{Units: c.costs.spent.Units}
	for _, wr := range c.ready.Writes {
		w.Bytes += len(wr.Key) + proto.Size(wr.Record)
	}
	for _, m := range c.ready.Finished {
		w.Bytes += proto.Size(m)
	}
	for _, e := range c.ready.Events {
		w.Bytes += proto.Size(e)
	}
	return w
}

// Backlog returns the number of jobs and workflow runs with work deferred to later steps.
func (c *Core) Backlog() (n int) {
	for _, t := range c.tenants.turns {
		n += len(t.backlog)
	}
	return n
}
