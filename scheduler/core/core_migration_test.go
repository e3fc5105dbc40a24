package core

import (
	"maps"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
)

// migrate treats the durable records as those of an earlier release, and upgrades them as the next leader would.
func (w *world) migrate() {
	for _, m := range w.records {
		migrate.Record(m)
	}
	for _, change := range w.migration(w.records) {
		for _, write := range change {
			w.records[write.Key] = write.Record
			if write.Record == nil {
				delete(w.records, write.Key)
			}
		}
	}
	require.Len(w.t, w.migration(w.records), 1, "a leader that repeats the migration has only the version to write")
}

func (w *world) migration(records map[string]Record) []migrate.Change {
	cluster := proto.CloneOf(records[record.KeyCluster].(*record.Cluster))
	cluster.RecordVersion, cluster.FirstVersion = 0, "7f30900c"
	changes, err := migrate.State(cluster, maps.All(records), w.now)
	require.NoError(w.t, err)
	return changes
}

// asOf7f30900c returns the durable records with the fields that only that release writes.
func (w *world) asOf7f30900c() map[string]Record {
	records := maps.Clone(w.records)
	records[record.KeyLeader] = &record.Leader{RecordsInstances: true}
	for key, m := range records {
		if rec, ok := m.(*record.Instance); ok {
			rec = proto.CloneOf(rec)
			rec.UpdatedAt, rec.JobCreatedAt = w.now, w.records[record.JobKey(rec.Job)].(*record.Job).CreatedAt
			records[key] = rec
		}
	}
	return records
}

// checkNeedsNoMigration checks that an upgrade from the last release would change nothing but the version.
func (w *world) checkNeedsNoMigration() {
	if w.records[record.KeyCluster] != nil {
		changes := w.migration(w.asOf7f30900c())
		require.Empty(w.t, changes[:len(changes)-1])
	}
}

// checkNeedsNoUpgrade checks that a standby decodes the same record that the leader keeps. decoded is a copy of it.
func (w *world) checkNeedsNoUpgrade(written, decoded Record) {
	migrate.Record(decoded)
	if !proto.Equal(written, decoded) {
		w.t.Fatalf("the decoder changes %v to %v", written, decoded)
	}
}
