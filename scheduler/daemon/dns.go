package daemon

import (
	"context"
	"fmt"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/discovery/directory"
	"github.com/perigee-sched/perigee/scheduler/discovery/nameserver"
	"github.com/perigee-sched/perigee/scheduler/freshness"
)

// metricsAndDNS returns the component for the metrics of jobs, and the DNS server if configured.
func (p *process) metricsAndDNS() []Component {
	if p.Config.DNS.Listen == "" {
		return []Component{p.jobMetrics()}
	}
	s := nameserver.New(nameserver.Options{
		Listen: p.Config.DNS.Listen, Domain: p.Config.DNS.Domain, TTL: p.Config.DNS.TTL.Std(),
		Directory: directory.New(p.engine.View, directory.NewSpecs()), Ready: func() bool {
			return p.engine.View().Loaded && !p.api.Freshness().Unconfirmed
		},
		IsBehind: func() bool { return p.api.Freshness().State == freshness.Behind },
		Marathon: p.marathonNames(), Log: p.Log.With("part", "dns"),
	})
	return []Component{p.jobMetrics(), {"dns", func(ctx context.Context) error {
		if err := p.api.Metrics.Register(s.Queries); err != nil {
			return fmt.Errorf("register metrics: %w", err)
		}
		return s.Run(ctx)
	}}}
}

func (p *process) marathonNames() nameserver.Marathon {
	if p.marathon == nil {
		return nameserver.Marathon{}
	}
	c := p.Config.Marathon.DNS
	return nameserver.Marathon{
		Apps: p.marathon, Framework: c.Framework, Domain: c.Domain, Fallback: strict.Split(c.Fallback),
	}
}
