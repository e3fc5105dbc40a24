package zk

import (
	"iter"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testtier"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// oneRecord is a state with the record k.
type oneRecord struct {
	index uint64
	value []byte
}

func (r oneRecord) Index() uint64 { return r.index }

func (r oneRecord) Records(string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) { yield("k", r.value) }
}

func TestSmallMaxBuffer_BlocksNoWrite(t *testing.T) {
	t.Parallel()
	address := zktest.StartWith(t, "jute.maxbuffer=8192").Address
	client := connect(t, "/perigee", address)
	j, s, standby := openOn(t, client), sessionOf(t, client), new(recorder)
	at := fill(t, j, lead(t, j), 400) // too many to delete in one request
	stop := follow(t, openOn(t, connect(t, "/perigee", address)), standby)
	large := entryAt(at, journal.MaxEntryBytes-100)
	value := large.Puts[0].Value
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	require.NoError(t, j.Append(t.Context(), []*record.Entry{large}))
	at.Index++
	at = fill(t, j, at, 1)
	waitFor(t, standby, at.Index-1)
	_ = stop()

	for range 2 { // the second snapshot shares the chunk of the first
		at = fill(t, j, at, 1)
		require.NoError(t, j.Compact(t.Context(), oneRecord{at.Index - 1, value}))
	}
	replay := new(recorder)
	require.NoError(t, openOn(t, client).Read(t.Context(), replay))
	require.Equal(t, string(value), replay.records["k"])

	for range 2 {
		at = fill(t, j, at, 1)
		require.NoError(t, j.Compact(t.Context(), oneRecord{at.Index - 1, nil}))
	}
	for parent, want := range map[string]int{logNode: 1, snapshotNode: 3} {
		names, err := s.Children(parent)
		require.NoError(t, err)
		require.Len(t, names, want, "parts are deleted with their znodes")
	}

	require.NoError(t, j.Append(t.Context(), []*record.Entry{entryAt(at, 20_000)}))
	names, err := s.Children(logNode)
	require.NoError(t, err)
	for _, n := range names {
		if ownerOf(n) != n {
			require.NoError(t, s.Delete(logNode+"/"+n, -1))
		}
	}
	require.ErrorAs(t, openOn(t, client).Read(t.Context(), new(recorder)), new(*journal.CorruptError))
}

// halvingSession makes the journal store nearly every znode in two parts.
type halvingSession struct{ session }

func (halvingSession) Fit(bytes int) (int, error) { return (bytes + opOverhead + 1) / 2, nil }

func TestConformance_WithParts(t *testing.T) {
	testtier.Require(t, testtier.All)
	t.Parallel()
	testConformance(t, func(s session) session { return halvingSession{s} })
}
