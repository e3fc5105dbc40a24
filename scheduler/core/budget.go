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

// The cost of things, in units.
const (
	unitsPerWrite   = 16
	unitsPerEvent   = 4
	unitsPerInstant = 2   // finding an instant of a schedule
	unitsPerParking = 8   // moving a waiting run between heaps
	visitsPerUnit   = 8   // runs, tasks or dependencies that are only looked at
	parsedPerUnit   = 4   // bytes of JSON
	checkedPerUnit  = 64  // bytes of parameters
	hashedPerUnit   = 256 // bytes of items
	bytesPerUnit    = 52  // written bytes that take as long as a unit
	unitsPerClass   = 32  // preparing a deploy
	unitsPerCheck   = 8   // admitting a job or a task of a workflow
)

// costOf returns a budget that allows a number of units, or as many bytes as take the same time.
func costOf(units int) Cost { return Cost{Units: units, Bytes: units * bytesPerUnit} }

var (
	// stepBudget is the cost of a step from which it leaves even small work to later ones, if that can wait.
	stepBudget = costOf(20_000)
	// backlogBudget is what a step spends on the backlog: enough to start 125 runs. It is checked after each piece of
	// work, so a step may exceed it by one piece, such as one record.
	backlogBudget = costOf(5_000)
	// turnBudget is what a team spends before the next one has its turn.
	turnBudget = costOf(2_500)
	// pruneBudget is what a step spends on dropping expired records.
	pruneBudget = backlogBudget
)

// What a step may cost at most; see Core.StepCost.
var (
	// MaxStepCost bounds a step without inputs, apart from launching small tasks and from crons that are due.
	MaxStepCost = Cost{Units: 100_000, Bytes: 6 << 20}
	// MaxRequestCost is what one request about runs adds to that at most.
	MaxRequestCost = Cost{Units: 500_000, Bytes: MaxRequestInput + 8<<20}
)

// budget is the account of one step.
type budget struct {
	spent   Cost // in all; Bytes is an estimate
	backlog Cost // of that, on the backlog
	turnEnd Cost // spent at which the current turn is over

	congested  bool // see Congested
	jobRemoved bool // retention has to remove its records from its lists, once for all such jobs
}

func (l *ledger) charge(units int)  { l.costs.spent.Units += units }
func (l *ledger) chargeBytes(n int) { l.costs.spent.Bytes += n }

// overBudget reports whether the step has done so much that work which can wait should go to the backlog.
func (l *ledger) overBudget() bool { return !l.costs.spent.below(stepBudget) }

// turnOver reports whether work from the backlog has to stop. Check it after making progress, not before.
func (l *ledger) turnOver() bool { return !l.costs.spent.below(l.costs.turnEnd) }

// estimateSize returns about how many bytes a run or a task has, 0 for other records, which the backlog rarely writes.
// The exact size would cost as much as encoding it.
func estimateSize(m Record) int {
	const fixed = 300
	switch m := m.(type) {
	case *record.Run:
		return fixed + storedInput(m) + len(m.Values) + len(m.Reason) + progressSize(m.Progress)
	case *record.Task:
		return fixed + len(m.Timeline) + len(m.Message) + len(m.Processes)
	}
	return 0
}

// StepCost returns what the last step has cost. It measures the encoded records and events, so it is for tests and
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

// Backlog returns how many jobs and runs of workflows have work left that later steps continue.
func (c *Core) Backlog() (n int) {
	for _, t := range c.tenants.turns {
		n += len(t.backlog)
	}
	return n
}
