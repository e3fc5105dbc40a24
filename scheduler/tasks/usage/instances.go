package usage

import (
	"iter"

	"github.com/perigee-sched/perigee/scheduler/tasks/usage/rollup"
)

// Instances is the number of a service's instances at one time.
type Instances struct {
	Job           string
	Ready, Wanted int
}

// maxInstanceSample is the longest time that one count of instances stands for, in ms. Records do not say how many were
// ready during a longer gap, such as a failover.
const maxInstanceSample = rollup.Minute

// addInstances accounts for the current instances of services, from the end of the ledger up to to.
func (l *ledger) addInstances(to int64, services iter.Seq[Instances]) {
	from := max(l.through, to-maxInstanceSample)
	for n := range services {
		l.spread(n.Job, from, to, func(s *rollup.Sums, ms float64) {
			s.CountedTime += ms
			s.ReadyTime += ms * float64(n.Ready)
			s.WantedTime += ms * float64(n.Wanted)
		})
	}
}
