package engine

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var jobQuarantinePrefix = core.Owner{Kind: api.QuarantineJob}.Key()

// Quarantine returns the quarantine of a job, deploy group or repository, or nil if there is none.
func (v *View) Quarantine(kind api.QuarantineKind, name string) *record.Quarantine {
	q, _ := v.records.Get(core.Owner{Kind: kind, Name: name}.Key()).(*record.Quarantine)
	return q
}

// Quarantines yields all quarantines, by kind and name.
func (v *View) Quarantines(yield func(*record.Quarantine) bool) {
	ascend(v.records, record.PrefixQuarantine, record.PrefixQuarantine, yield)
}

// suspect returns the owner that a slow step is working for, or was when its leader died. It is nil otherwise.
func (v *View) suspect() *record.Quarantine {
	q, _ := v.records.Get(record.KeySuspect).(*record.Quarantine)
	return q
}
