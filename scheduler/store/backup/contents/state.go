// Package contents reads the records in a backup or a journal: it checks, summarizes and prints them.
package contents

import (
	"io"
	"iter"
	"strings"
	"time"

	"github.com/tidwall/btree/v2"
	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
	"github.com/perigee-sched/perigee/scheduler/store/journal"
)

// State holds all encoded records as of one journal index. It can be filled from a journal or from a backup.
type State struct {
	Index, Epoch uint64

	records    btree.Map[string, []byte]
	lastKey    string // of the latest snapshot record
	sawEntries bool   // at least one group of log entries has been replayed
}

// A journal can be replayed into a State.
var _ journal.Reader = (*State)(nil)

// Read reads a whole backup.
func Read(in io.Reader) (*State, backup.Header, backup.Trailer, error) {
	r, err := backup.NewReader(in)
	if err != nil {
		return nil, backup.Header{}, backup.Trailer{}, err
	}
	s := &State{Index: r.Header().Index, Epoch: r.Header().Epoch}
	t, err := r.Each(func(key string, value []byte) error { return s.Record(key, value) })
	if err != nil {
		return nil, r.Header(), t, err
	}
	return s, r.Header(), t, nil
}

// Header returns a header for a backup of the state.
func (s *State) Header(cluster, program string, at time.Time) backup.Header {
	h := backup.Header{
		Cluster: cluster,
		Program: program,
		At:      at,
		Index:   s.Index,
		Epoch:   s.Epoch,
		Records: backup.CountKinds(s.keys()),
	}
	if c := s.Cluster(); c != nil {
		h.Incarnation, h.Framework = c.Incarnation, c.FrameworkId
		h.RecordVersion = c.RecordVersion
	}
	return h
}

// Len returns the number of records.
func (s *State) Len() int { return s.records.Len() }

// Get returns an encoded record, or nil if there is none.
func (s *State) Get(key string) []byte {
	return s.records.Get(key)
}

// Put replaces a record. The state retains value.
func (s *State) Put(key string, value []byte) { s.records.Set(key, value) }

// Delete deletes a record.
func (s *State) Delete(key string) { s.records.Delete(key) }

// Clone returns an independent copy.
func (s *State) Clone() *State {
	c := &State{Index: s.Index, Epoch: s.Epoch}
	c.records = *s.records.Clone()
	return c
}

// Cluster returns the record of the cluster, or nil if it is missing or cannot be decoded.
func (s *State) Cluster() *record.Cluster {
	value, ok := s.records.Lookup(record.KeyCluster)
	c := new(record.Cluster)
	if !ok || proto.Unmarshal(value, c) != nil {
		return nil
	}
	return c
}

// Records yields the records whose keys start with prefix, in ascending order.
func (s *State) Records(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		s.records.Ascend(prefix)(func(key string, value []byte) bool {
			return strings.HasPrefix(key, prefix) && yield(key, value)
		})
	}
}

// Decoded yields all records that this version can decode.
func (s *State) Decoded() iter.Seq2[string, record.Message] {
	return func(yield func(string, record.Message) bool) {
		for key, value := range s.Records("") {
			if m, err := migrate.Decode(key, value); err == nil && m != nil && !yield(key, m) {
				return
			}
		}
	}
}

func (s *State) keys() iter.Seq[string] { return s.records.Keys() }

// Record implements journal.Applier. If the replay starts over, it drops all earlier records.
func (s *State) Record(key string, value []byte) error {
	if s.sawEntries || key <= s.lastKey {
		s.records.Clear()
		s.sawEntries = false
	}
	s.lastKey = key
	s.records.Set(key, append([]byte(nil), value...))
	return nil
}

// Past implements journal.Applier. The records already include the group.
func (s *State) Past(group []*record.Entry) error {
	s.advance(group)
	return nil
}

// Apply implements journal.Applier.
func (s *State) Apply(group []*record.Entry) error {
	for _, e := range group {
		for _, p := range e.GetPuts() {
			s.records.Set(p.GetKey(), p.GetValue())
		}
		for _, key := range e.GetDeletes() {
			s.records.Delete(key)
		}
	}
	s.advance(group)
	return nil
}

// advance moves the state's index and epoch to the last entry of group.
func (s *State) advance(group []*record.Entry) {
	last := group[len(group)-1]
	s.sawEntries = true
	s.Index, s.Epoch = last.GetIndex(), last.GetEpoch()
}

// Reached implements journal.Reader.
func (s *State) Reached(index uint64) error {
	s.Index = max(s.Index, index)
	return nil
}
