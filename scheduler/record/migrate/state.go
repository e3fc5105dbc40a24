package migrate

import (
	"fmt"
	"iter"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// Write puts a record, or deletes it if Record is nil.
type Write struct {
	Key    string
	Record record.Message
}

// Change is a set of writes that must be stored together.
type Change []Write

// State returns the changes that bring a state up to record.Version, or none if it is current or empty. It fails for a
// state of a later release. records must come from Decode, and are not modified. now is in Unix ms.
//
// The caller stores the changes in order. The last one sets the version, so if it stops early, State returns the rest.
func State(cluster *record.Cluster, records iter.Seq2[string, record.Message], now int64) ([]Change, error) {
	switch {
	case cluster == nil || cluster.RecordVersion == record.Version:
		return nil, nil
	case cluster.RecordVersion > record.Version:
		return nil, fmt.Errorf("the state has records of version %d, but this program knows only up to version %d: "+
			"use the release that wrote it, or a later one", cluster.RecordVersion, record.Version)
	}
	s := newSnapshot(cluster, records, now)
	s.dropLeftovers()
	s.splitHolds()
	s.admitEarlierJobs()
	for _, key := range slices.Sorted(maps.Keys(s.jobs)) {
		j := s.jobs[key]
		if j.target() == nil { // it is damaged, which core reports unless the job is quarantined
			continue
		}
		s.recordInstances(j)
		s.beginMissingRollout(j)
		s.upgradeWaits(j)
		s.dropForeignFailures(j)
		s.unsettleReturn(j)
		s.recordOrigins(j)
		s.sizeTasks(j)
		s.markRetiredExecutors(j)
		s.completeRuns(j)
		s.recordRunGroups(j)
	}
	for _, g := range s.groups {
		s.completeMembers(g)
	}
	current := proto.CloneOf(cluster)
	Record(current) // it may have been decoded without an upgrade, and the version decides that
	current.RecordVersion = record.Version
	s.store(Write{record.KeyCluster, current})
	return s.changes, nil
}
