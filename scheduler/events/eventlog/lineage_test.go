package eventlog

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestLineage_EndsEachIncarnationAtItsBackup(t *testing.T) {
	l := Lineage{Current: "a", Restores: []*record.Restored{{Incarnation: "c", Index: 9}, {Incarnation: "b", Index: 4}}}
	event := func(incarnation string, index uint64) []engine.Published {
		return []engine.Published{{ID: engine.EventID{Incarnation: incarnation, Index: index}}}
	}
	gapTo := func(id string) error { return &engine.GoneError{Oldest: id} }
	errDown := errors.New("history is down")
	for name, test := range map[string]struct {
		read, want   []engine.Published
		err, wantErr error
	}{
		"across the backup":        {read: append(event("c", 9), event("c", 10)...), want: event("c", 9)},
		"after the backup":         {read: event("c", 10), wantErr: gapTo("b-0-0")},
		"an abandoned incarnation": {read: event("x", 1), wantErr: gapTo("b-0-0")},
		"an empty history":         {wantErr: gapTo("b-0-0")},
		"a gap before the backup":  {err: gapTo("c-7-0"), wantErr: gapTo("c-7-0")},
		"a gap across the backup":  {err: gapTo("c-12-0"), wantErr: gapTo("b-0-0")},
		"an outage":                {err: errDown, wantErr: errDown},
	} {
		got, err := l.cutAtBackup(engine.EventID{Incarnation: "c", Index: 5}, test.read, test.err)
		require.Equal(t, test.want, got, name)
		require.Equal(t, test.wantErr, err, name)
	}
}
