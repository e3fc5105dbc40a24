package core

import (
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/dedication"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// DedicateAgents sets agents aside for some jobs.
type DedicateAgents struct {
	Selectors []string // host names, or attribute=value
	Jobs      []string // valid patterns; at least one
	Reason    string
}

func (op DedicateAgents) cost() int { return len(op.Selectors) }

func (op DedicateAgents) subject(*requests) subject { return selectorSubject(op.Selectors) }

func (op DedicateAgents) apply(rq *requests) (Result, *Error) {
	rq.note("jobs", truncateAudit(strings.Join(op.Jobs, " ")))
	rq.noteReason(op.Reason, 0)
	return rq.rebalanceIfChanged(rq.dedications.dedicate(op, rq.actor))
}

// UndedicateAgents ends the dedications with some selectors.
type UndedicateAgents struct{ Selectors []string }

func (op UndedicateAgents) cost() int { return len(op.Selectors) }

func (op UndedicateAgents) subject(*requests) subject { return selectorSubject(op.Selectors) }

func (op UndedicateAgents) apply(rq *requests) (Result, *Error) {
	return rq.rebalanceIfChanged(rq.dedications.undedicate(op, rq.actor))
}

// rebalanceIfChanged passes on the result of a request that may have opened agents to spread services.
func (rq *requests) rebalanceIfChanged(result Result, err *Error) (Result, *Error) {
	if result.Changed {
		rq.services.rebalanceAll()
	}
	return result, err
}

func selectorSubject(selectors []string) subject {
	return subject{object: truncateAudit(strings.Join(selectors, " "))}
}

func (d *dedications) dedicate(op DedicateAgents, actor string) (result Result, err *Error) {
	if err := d.checkRoom(op.Selectors); err != nil {
		return result, err
	}
	for _, selector := range op.Selectors {
		old := d.placer.Dedication(selector)
		if old != nil && slices.Equal(old.Jobs, op.Jobs) && old.Reason == op.Reason {
			continue
		}
		d.store(&record.Dedication{Selector: selector, Jobs: op.Jobs, Reason: op.Reason, By: actor, At: d.now,
			EarlierJobs: old.GetEarlierJobs()})
		result.Changed = true
	}
	d.applyChanges()
	return result, nil
}

// undedicate deletes dedications. One of Aurora's attribute would return as a default, so a record keeps it open.
func (d *dedications) undedicate(op UndedicateAgents, actor string) (result Result, err *Error) {
	if err := d.checkRoom(slices.DeleteFunc(slices.Clone(op.Selectors), hasNoDefault)); err != nil {
		return result, err
	}
	for _, selector := range op.Selectors {
		old := d.placer.Dedication(selector)
		switch {
		case hasNoDefault(selector) && old != nil:
			d.placer.SetDedication(selector, nil)
			d.delete(record.DedicationKey(selector))
		case !hasNoDefault(selector) && (old == nil || len(old.Jobs) > 0):
			d.store(&record.Dedication{Selector: selector, By: actor, At: d.now})
		default:
			continue
		}
		result.Changed = true
	}
	d.applyChanges()
	return result, nil
}

func hasNoDefault(selector string) bool {
	return dedication.AttributeOf(selector) != api.DedicatedAttribute
}

// checkRoom returns an error if records for some selectors would exceed the limit.
func (d *dedications) checkRoom(selectors []string) *Error {
	n := d.placer.NumDedications()
	for _, selector := range selectors {
		if d.placer.Dedication(selector) == nil {
			n++
		}
	}
	if n <= api.MaxDedications {
		return nil
	}
	return &Error{Kind: Conflict, Detail: fmt.Sprintf("the cluster would have %d dedications, and the limit is %d: "+
		"dedicate agents by an attribute, or end some with `perigee agent undedicate`", n, api.MaxDedications)}
}

func (d *dedications) store(rec *record.Dedication) {
	d.placer.SetDedication(rec.Selector, rec)
	d.put(record.DedicationKey(rec.Selector), rec)
}

func (d *dedications) applyChanges() {
	d.charge(d.placer.Size() / visitsPerUnit)
	d.placer.ApplyDedications()
}
