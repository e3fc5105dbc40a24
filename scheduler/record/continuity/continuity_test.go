package continuity

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// led returns the journal after a leadership has written the entries up to last.
func led(j Journal, id string, last uint64) Journal {
	j.Leaderships = j.WithLeadership(id, j.Index+1)
	j.Index = last
	return j
}

func in(place string, j Journal) api.SeenEntry {
	seen := j.Last()
	seen.In = place
	return seen
}

func TestLacks(t *testing.T) {
	t.Parallel()
	copied := led(Journal{Incarnation: "i1"}, "a", 15)
	sameLeader := copied
	sameLeader.Index = 30
	lost := led(sameLeader, "b", 60)
	released := Journal{Incarnation: "i1", Index: 15} // without leaderships
	releasedLater := Journal{Incarnation: "i1", Index: 30}
	restored := Journal{Incarnation: "i2", Index: 2, Leaderships: lost.Leaderships}
	for name, c := range map[string]struct {
		journal, seen Journal
		lacks         bool
	}{
		"nothing was seen":                   {copied, Journal{}, false},
		"the same":                           {lost, lost, false},
		"a reader lags":                      {lost, copied, false},
		"a failover":                         {led(lost, "c", 70), lost, false},
		"an unacknowledged append is stored": {sameLeader, copied, false},
		"a restore":                          {restored, lost, false},
		"the first leader after a restore":   {led(restored, "c", 70), restored, false},
		"an upgrade":                         {led(released, "c", 70), released, false},
		"an older copy":                      {copied, lost, true},
		"an older copy of one leadership":    {copied, sameLeader, true},
		"an older copy of the last release":  {released, releasedLater, true},
		"grown to the same index":            {led(copied, "c", 60), lost, true},
		"grown further":                      {led(copied, "c", 70), lost, true},
		"grown past the same leadership":     {led(copied, "c", 70), sameLeader, true},
		"grown through an upgrade":           {led(released, "c", 70), releasedLater, true},
	} {
		for _, place := range []string{api.SeenInMemory, api.SeenInHistory} {
			require.Equal(t, c.lacks, c.journal.Lacks(in(place, c.seen)), "%s, in the %s", name, place)
		}
	}
	require.True(t, Journal{}.Lacks(in(api.SeenInMemory, lost)))
	require.False(t, Journal{}.Lacks(in(api.SeenInHistory, lost)), "a new cluster may get a used history")
}

func TestLacks_ForgottenLeaderships(t *testing.T) {
	t.Parallel()
	first := led(Journal{Incarnation: "i1"}, "first", 10)
	j := first
	for i := range 2 * MaxLeaderships {
		j = led(j, strconv.Itoa(i), j.Index+10)
		require.False(t, j.Lacks(in(api.SeenInHistory, first)))
	}
	require.Len(t, j.Leaderships.Latest, MaxLeaderships)
}

func TestMissing_PrefersTheNewestMemory(t *testing.T) {
	t.Parallel()
	at := func(place string, index uint64) api.SeenEntry {
		return in(place, Journal{Incarnation: "i1", Index: index})
	}
	j := Journal{Incarnation: "i1", Index: 15}
	missing, found := j.Missing([]api.SeenEntry{
		at(api.SeenInHistory, 70), at(api.SeenInMemory, 50), at(api.SeenInMemory, 60), at(api.SeenInMemory, 15),
		at(api.SeenInHistory, 80),
	})
	require.True(t, found)
	require.Equal(t, at(api.SeenInMemory, 60), missing)
	_, found = j.Missing([]api.SeenEntry{at(api.SeenInMemory, 15)})
	require.False(t, found)
}
