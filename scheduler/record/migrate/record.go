package migrate

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Decode decodes the record stored under key, and upgrades it. It returns nil without an error if this version does not
// know the type.
func Decode(key string, value []byte) (record.Message, error) {
	m := record.New(key)
	if m == nil {
		return nil, nil
	}
	if err := Unmarshal(value, m); err != nil {
		return nil, fmt.Errorf("decode record %q: %w", key, err)
	}
	return m, nil
}

// Unmarshal decodes a stored record or event into m, and upgrades it.
func Unmarshal(value []byte, m record.Message) error {
	if err := proto.Unmarshal(value, m); err != nil {
		return err
	}
	upgrade(m)
	return nil
}

// upgrade sets the fields that the release which wrote a record did not have. It must change none of today's records.
func upgrade(m record.Message) {
	switch m := m.(type) {
	case *record.Run:
		m.Stayed = m.Stayed || strings.HasPrefix(m.Reason, "stays on deploy ")
	case *record.Rollout:
		if cause, ok := strings.CutPrefix(m.PauseReason, "it failed: "); ok {
			m.PauseFailure, m.FailedAt = cause, m.PausedAt
		}
	}
}
