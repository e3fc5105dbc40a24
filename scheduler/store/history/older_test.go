package history

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func ledBy(d engine.Durable, leaderships ...*record.Leadership) engine.Durable {
	d.Leaderships = &record.Leaderships{Incarnation: d.Incarnation, Latest: leaderships}
	return d
}

// A history that was unreachable while an older journal grew must not lose the proof.
func TestMarkOutlastsAnOlderJournal(t *testing.T) {
	onBoth(t, func(p *env) {
		first := &record.Leadership{Id: "first", Index: 1}
		s, err := p.open()
		require.NoError(p, err)
		defer s.Close()
		s.Record(ledBy(entry(60), first))
		s.writeAll()
		stored := s.Last()
		require.Equal(p, api.SeenEntry{
			In: api.SeenInHistory, Incarnation: entry(60).Incarnation, Index: 60, Leadership: "first",
		}, stored)
		require.Equal(p, stored.Incarnation, PeekLast(p.Context(), s.URL, s.Cluster).Incarnation)
		require.Empty(p, PeekLast(p.Context(), s.URL, "another cluster"))

		s.Record(ledBy(entry(70), first, &record.Leadership{Id: "on the copy", Index: 16}))
		s.writeAll()
		require.Equal(p, stored, s.Last())

		s.Record(ledBy(entry(70), first, &record.Leadership{Id: "successor", Index: 61}))
		s.writeAll()
		require.NoError(p, s.store.Load().refreshMark(p.Context()))
		require.Equal(p, "successor", s.Last().Leadership)
	})
}
