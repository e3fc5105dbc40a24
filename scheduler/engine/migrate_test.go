package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// appendDirectly adds records to the journal while no scheduler leads.
func (w *world) appendDirectly(records map[string]record.Message) {
	j := w.storage.Open()
	at, err := j.Lead(w.Context(), nopApplier{})
	require.NoError(w, err)
	entry := &record.Entry{Index: at.Index, Epoch: at.Epoch}
	for key, m := range records {
		value, err := proto.Marshal(m)
		require.NoError(w, err)
		entry.Puts = append(entry.Puts, &record.Put{Key: key, Value: value})
	}
	require.NoError(w, j.Append(w.Context(), []*record.Entry{entry}))
	require.NoError(w, j.Close())
}

func TestMigrate_WritesBoundedEntriesAndTheVersionLast(t *testing.T) {
	inBubble(t, func(w *world) {
		w.appendDirectly(map[string]record.Message{record.KeyCluster: &record.Cluster{Incarnation: "i1"}})
		for _, team := range []string{"a", "b", "c"} {
			leftovers := map[string]record.Message{}
			job := team + "/prod/" + strings.Repeat("x", 200)
			for i := range uint32(1000) {
				leftovers[record.InstanceKey(job, i)] = &record.Instance{Job: job, Number: i}
			}
			w.appendDirectly(leftovers)
		}
		w.start()
		var deleted []int // by append, until the version is written
		for _, group := range w.journal.written() {
			require.Len(w, group, 1)
			deleted = append(deleted, len(group[0].Deletes))
			if slices.ContainsFunc(group[0].Puts, func(p *record.Put) bool { return p.Key == record.KeyCluster }) {
				break
			}
		}
		require.Len(w, deleted, 3)
		require.Equal(w, 3000, deleted[0]+deleted[1]+deleted[2])
		require.EqualValues(w, record.Version, w.engine.View().Cluster().RecordVersion)
		require.True(w, w.engine.View().Leads)
	})
}

func TestMigrate_RefusesRecordsOfALaterVersion(t *testing.T) {
	inBubble(t, func(w *world) {
		w.appendDirectly(map[string]record.Message{
			record.KeyCluster: &record.Cluster{Incarnation: "i1", RecordVersion: record.Version + 1},
		})
		w.start()
		require.ErrorContains(w, w.wait(), "use the release that wrote it")
		require.Empty(w, w.journal.written())
	})
}
