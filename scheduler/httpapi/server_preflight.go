package httpapi

import (
	"errors"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// ProbeSecrets returns why this scheduler could not give a new task of a deploy its stored secrets, or its buckets.
func (s *Server) ProbeSecrets(of core.DeployOf) error {
	v := s.Scheduler.View()
	d := v.Deploy(of.Job, of.Number)
	parsed := s.specs.Get(d)
	if parsed == nil {
		return nil
	}
	err := s.checkBuckets(&parsed.Spec)
	if err == nil {
		err = s.addStoredSecrets(&api.TaskSecrets{Values: map[string][]byte{}}, map[string]uint32{}, v, &parsed.Spec,
			d.Secrets)
	}
	if err != nil {
		return errors.New(problemOf(err).Detail)
	}
	return nil
}
