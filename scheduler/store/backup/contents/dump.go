package contents

import (
	"encoding/json"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// dumpLine is a record in readable form. A record of an unknown type keeps its encoding.
type dumpLine struct {
	Key     string          `json:"key"`
	Record  json.RawMessage `json:"record,omitempty"`
	Unknown []byte          `json:"unknown,omitempty"`
}

// Dump writes the records whose keys start with prefix as JSON, one per line. It also decodes the specs and timelines
// in them.
func Dump(out io.Writer, s *State, prefix string) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false)
	for key, value := range s.Records(prefix) {
		m, err := migrate.Decode(key, value)
		if err != nil {
			return err
		}
		d := dumpLine{Key: key}
		if m == nil {
			d.Unknown = value
		} else {
			d.Record, err = recordJSON(m)
			if err != nil {
				return fmt.Errorf("record %q: %w", key, err)
			}
		}
		if err := e.Encode(d); err != nil {
			return err
		}
	}
	return nil
}

// recordJSON encodes m as JSON, expanding a deploy's spec and a task's timeline.
func recordJSON(m record.Message) (json.RawMessage, error) {
	b, err := protojson.Marshal(m)
	if err != nil {
		return nil, err
	}
	switch m := m.(type) {
	case *record.Deploy:
		return replaceField(b, "spec", m.Spec)
	case *record.Task:
		if len(m.Timeline) == 0 {
			return b, nil
		}
		l := new(record.Timeline)
		if err := proto.Unmarshal(m.Timeline, l); err != nil {
			return nil, err
		}
		timeline, err := protojson.Marshal(l)
		if err != nil {
			return nil, err
		}
		return replaceField(b, "timeline", timeline)
	}
	return b, nil
}

// replaceField replaces a field of a JSON object.
func replaceField(object []byte, field string, value json.RawMessage) (json.RawMessage, error) {
	fields := map[string]json.RawMessage{}
	if err := json.Unmarshal(object, &fields); err != nil {
		return nil, err
	}
	if json.Valid(value) {
		fields[field] = value
	}
	return json.Marshal(fields)
}
