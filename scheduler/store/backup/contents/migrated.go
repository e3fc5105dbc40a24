package contents

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// Migrated returns a copy of the state with the records of record.Version, as its next leader would store them.
func (s *State) Migrated() (*State, error) {
	changes, err := migrate.State(s.Cluster(), s.Decoded(), time.Now().UnixMilli())
	if err != nil {
		return nil, err
	}
	migrated := s.Clone()
	for _, change := range changes {
		for _, w := range change {
			if err := migrated.Write(w.Key, w.Record); err != nil {
				return nil, err
			}
		}
	}
	return migrated, nil
}

// Write encodes and replaces a record, or deletes it if m is nil.
func (s *State) Write(key string, m record.Message) error {
	if m == nil {
		s.Delete(key)
		return nil
	}
	value, err := proto.Marshal(m)
	if err != nil {
		return fmt.Errorf("encode record %q: %w", key, err)
	}
	s.Put(key, value)
	return nil
}
