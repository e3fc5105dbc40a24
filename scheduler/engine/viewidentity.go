package engine

import (
	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// SigningKeys returns the public keys of workload identity, or nil if there are none.
func (v *View) SigningKeys() *record.SigningKeys {
	keys, _ := v.records.Get(record.KeySigningKeys).(*record.SigningKeys)
	return keys
}

// JobGrants returns the roles of a job in the API.
func (v *View) JobGrants(job string) []*record.JobGrant {
	all, _ := v.records.Get(record.JobGrantsKey(api.JobKey(job).Team())).(*record.JobGrants)
	return all.Of(job)
}

// AllJobGrants yields the grants to each team's jobs.
func (v *View) AllJobGrants(yield func(*record.JobGrants) bool) {
	ascendKind(v.records, record.PrefixJobGrants, yield)
}
