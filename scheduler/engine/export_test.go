package engine

import "github.com/perigee-sched/perigee/scheduler/record"

// Runs yields the runs of a job with ids from the given one on, by id.
func (v *View) Runs(job, from string, yield func(*record.Run) bool) {
	ascend(v.records, record.PrefixRun+job+"/", record.RunKey(job, from), yield)
}
