package sim

import (
	"maps"
	"slices"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
)

const (
	// listUpstreamsInterval is the time between two listings of the load balancer's upstreams.
	listUpstreamsInterval = 20 * time.Second
	// maxUpstreamLossInterval is the maximum time between two losses of upstreams.
	maxUpstreamLossInterval = 2 * time.Minute
)

// loseUpstreams periodically removes upstreams from the load balancer, as another scheduler or an operator might. The
// last removal comes after all other faults, when no unrelated request would restore them. Like the listings, it uses a
// separate random source.
func (w *world) loseUpstreams() {
	w.after(time.Duration(w.listRNG.Int64N(int64(maxUpstreamLossInterval))), func() {
		all := w.calm || w.listRNG.IntN(3) == 0
		for _, service := range slices.Sorted(maps.Keys(w.balancer.upstreams)) {
			for _, address := range slices.Sorted(maps.Keys(w.balancer.upstreams[service])) {
				if all || w.listRNG.IntN(4) == 0 {
					w.trace("load balancer loses %s of %s", address, service)
					delete(w.balancer.upstreams[service], address)
					w.balancer.lost[upstream{service, address}] = true
				}
			}
		}
		if !w.calm {
			w.loseUpstreams()
		}
	})
}

// listUpstreams makes a leader poll the load balancer's upstreams. The list is taken some time after the request, and
// arrives some time after that.
func (s *schedulerProcess) listUpstreams() {
	leaderCore, w := s.core, s.w
	schedule := func(wait time.Duration, do func()) {
		w.after(wait, func() {
			s.whenRunning(func() {
				if s.core == leaderCore {
					do()
				}
			})
		})
	}
	latency := func() time.Duration { return time.Duration(w.listRNG.Int64N(int64(2 * time.Second))) }
	schedule(listUpstreamsInterval, func() {
		s.inbox = append(s.inbox, core.ListingUpstreams{})
		schedule(latency(), func() {
			list := core.UpstreamsListed{}
			for service, addrs := range w.balancer.upstreams {
				for address := range addrs {
					list[service] = append(list[service],
						core.ListedUpstream{Address: address, Group: core.DefaultUpstreamGroup,
							Task: w.balancer.tasks[upstream{service, address}]})
				}
			}
			schedule(latency(), func() {
				s.inbox = append(s.inbox, list)
				s.listUpstreams()
			})
		})
	})
}
