package engine

import "github.com/perigee-sched/perigee/scheduler/record"

// RunGroup returns a group of a job's runs, or nil if it has no record.
func (v *View) RunGroup(job, name string) *record.RunGroup {
	g, _ := v.records.Get(record.RunGroupKey(job, name)).(*record.RunGroup)
	return g
}

// RunGroups yields the groups of a job's runs, in no useful order.
func (v *View) RunGroups(job string, yield func(*record.RunGroup) bool) {
	prefix := record.PrefixRunGroup + job + "/"
	ascend(v.records, prefix, prefix, yield)
}

// UnrepairedRuns yields the failed and cancelled runs that a group lists, by ID.
func (v *View) UnrepairedRuns(job, group string, yield func(*record.UnrepairedRun) bool) {
	prefix := record.UnrepairedKey(job, group, "")
	ascend(v.records, prefix, prefix, yield)
}
