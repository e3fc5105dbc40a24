package sim

import (
	"time"

	"github.com/mesos/mesos-go/api/v1/lib/master"

	"github.com/perigee-sched/perigee/devcluster/model"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// listing simulates how the driver polls the list of agents: periodically, and one request at a time.
type listing struct {
	inFlight model.StreamID // subscription of the request in flight
	due      bool           // another list was requested in the meantime
	polling  model.StreamID // subscription with a periodic request
	since    time.Time      // when the subscription began, or the master started after that
}

// listInterval is the time from a list to the next periodic request.
const listInterval = 30 * time.Second

// listAgents requests the master's list of agents. The list is taken some time after the request, and arrives some time
// after that, while events continue. It uses a separate random source.
func (s *schedulerProcess) listAgents() {
	if s.listing.inFlight == s.stream {
		s.listing.due = true
		return
	}
	s.listing.inFlight, s.listing.due = s.stream, false
	s.inbox = append(s.inbox, core.ListingAgents{})
	stream := s.stream
	s.after(2*time.Second, stream, func() {
		resp := s.w.model.Operate(s.w.now, &master.Call{Type: master.Call_GET_AGENTS})
		if s.mesosPartitioned || resp.Code != 200 || !s.w.calm && s.w.listRNG.IntN(20) == 0 {
			s.w.cover("agents not listed")
			s.after(5*time.Second, stream, s.retryListing)
			return
		}
		list := s.translator.Agents(resp.Master.GetAgents)
		s.w.completeList(list)
		if len(list.Recovered) > 0 {
			s.w.cover("agents listed that are not back")
		}
		if s.w.now.Sub(s.listing.since) > agentReregisterTimeout+agentReregisterTimeout/10 {
			list.Recovered, list.Overdue = nil, list.Recovered
		}
		s.after(2*time.Second, stream, func() {
			s.inbox = append(s.inbox, list)
			s.listing.inFlight = 0
			if s.listing.due {
				s.listAgents()
			}
			s.scheduleListing()
		})
	})
}

func (s *schedulerProcess) retryListing() {
	s.listing.inFlight = 0
	s.listAgents()
}

// scheduleListing schedules the next periodic request, less often in a large cluster.
func (s *schedulerProcess) scheduleListing() {
	if s.listing.polling == s.stream {
		return
	}
	s.listing.polling = s.stream
	stream := s.stream
	s.w.after(listInterval*time.Duration(s.w.scale), func() {
		s.whenRunning(func() {
			if s.up && s.stream == stream {
				s.listing.polling = 0
				s.listAgents()
			}
		})
	})
}

// after calls do after a random delay below maxDelay, if the process is running and the subscription still exists by
// then.
func (s *schedulerProcess) after(maxDelay time.Duration, stream model.StreamID, do func()) {
	s.w.after(time.Duration(s.w.listRNG.Int64N(int64(maxDelay/time.Millisecond)))*time.Millisecond, func() {
		s.whenRunning(func() {
			if s.up && s.stream == stream {
				do()
			}
		})
	})
}
