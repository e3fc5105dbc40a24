package ui

import (
	"slices"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
)

type queuePage struct {
	*api.Queue
	Reasons map[string][]api.PendingReason // by job
}

// RunGroups returns the waiting run groups, without the entries for tasks that belong to none.
func (p queuePage) RunGroups() []api.QueuedGroup {
	return slices.DeleteFunc(slices.Clone(p.Groups), func(e api.QueuedGroup) bool { return e.Group == "" })
}

func (s *Server) addQueuePages() {
	s.addPage("/ui/queue", "queue", func(v *visit) (string, any, error) {
		queue, err := v.Queue(v.ctx(), client.QueueFilter{})
		if err != nil {
			return "", nil, err
		}
		p := queuePage{queue, map[string][]api.PendingReason{}}
		pending, err := v.Pending(v.ctx(), "")
		for _, job := range pending {
			p.Reasons[job.Job] = job.Reasons
		}
		return "Queue", p, err
	})
}
