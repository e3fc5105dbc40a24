package plan

import (
	"cmp"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// allow checks whether core would refuse the spec because of a cluster-wide stop, the team's quota, a
// load balancer's service that belongs to another job, or a volume or a sidecar's image that is not allowed.
func (p *planning) allow() {
	if p.Blocked != "" || p.Action == api.PlanNone {
		return
	}
	if p.Action != api.PlanScale {
		p.state.Stops(func(r *record.Stop) bool {
			if r.What == string(api.WorkDeploys) {
				p.Blocked = core.WhyStopped(r)
			}
			return true
		})
	}
	if p.Blocked == "" {
		p.Blocked = p.observed.OverQuota(&p.spec, p.wanted(), p.reserved())
	}
	if p.Blocked == "" {
		p.Blocked = p.observed.ServiceTaken(p.sent)
	}
	if p.Blocked == "" {
		p.Blocked = cmp.Or(p.observed.VolumeRefused(p.sent), p.observed.GuestRefused(p.sent))
	}
}

// reserved returns what the service has reserved now.
func (p *planning) reserved() placement.Amounts {
	if p.old == nil || p.old.Kind != api.KindService {
		return placement.Amounts{}
	}
	return placement.NeedsOf(p.old).Times(int64(p.before()))
}
