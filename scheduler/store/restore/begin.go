package restore

import (
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
)

// Begin returns the migrated state with which a new incarnation starts, and the events that report the restore.
// It does not change s. Records of unknown types are copied as they are.
func Begin(s *contents.State, l core.Restoration) (*contents.State, []*record.Event, error) {
	after, err := s.Migrated()
	if err != nil {
		return nil, nil, err
	}
	writes, events, err := core.BeginIncarnation(after.Decoded(), l)
	if err != nil {
		return nil, nil, err
	}
	for _, w := range writes {
		if err := after.Write(w.Key, w.Record); err != nil {
			return nil, nil, err
		}
	}
	return after, events, nil
}
