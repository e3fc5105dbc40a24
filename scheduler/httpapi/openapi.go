package httpapi

import "github.com/perigee-sched/perigee/scheduler/engine"

// OpenAPI returns the API's description without a version, for the manual. It needs no running scheduler.
func OpenAPI() ([]byte, error) {
	s, err := New(Options{Scheduler: absentScheduler{}})
	if err != nil {
		return nil, err
	}
	defer s.cancel()
	d, err := buildOpenAPI(s.api.describe(), s.operations, "")
	return d.unversioned, err
}

// absentScheduler is enough to build a server that gets no requests.
type absentScheduler struct{ Scheduler }

func (absentScheduler) Status() engine.Status { return engine.Status{} }
