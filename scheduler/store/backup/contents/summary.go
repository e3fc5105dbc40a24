package contents

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/record/migrate"
	"github.com/perigee-sched/perigee/scheduler/store/backup"
)

// Summary summarizes a state.
type Summary struct {
	backup.Header
	Kinds []KindSize `json:"kinds"`
	Jobs  []Job      `json:"jobs"`
	// Tasks is the number of unfinished tasks by state.
	Tasks map[string]int `json:"tasks"`
	// Oldest and Newest are the first and last timestamps of all jobs, deploys, runs and tasks.
	Oldest *time.Time `json:"oldest,omitempty"`
	Newest *time.Time `json:"newest,omitempty"`
	// Restores lists the cluster's earlier restores, oldest first.
	Restores []Restore `json:"restores,omitempty"`
}

// KindSize is the size of all records of one kind.
type KindSize struct {
	Kind    string `json:"kind"`
	Records uint64 `json:"records"`
	Bytes   int64  `json:"bytes"`
	Unknown bool   `json:"unknown,omitempty"` // this version does not know the kind, but keeps its records
}

// Job summarizes a job.
type Job struct {
	Job       string   `json:"job"`
	Kind      api.Kind `json:"kind"`
	Instances uint32   `json:"instances,omitempty"` // of a service
	Deploy    uint32   `json:"deploy"`
	State     string   `json:"state,omitempty"` // deploying, paused or removing
	Tasks     int      `json:"tasks"`           // unfinished
	Runs      int      `json:"runs,omitempty"`  // unfinished
}

// Restore describes an earlier restore of the cluster from a backup.
type Restore struct {
	Incarnation string    `json:"incarnation"` // the incarnation that it ended
	Index       uint64    `json:"index"`       // of the backup
	MadeAt      time.Time `json:"made_at"`     // when the backup was made
	At          time.Time `json:"at"`
	By          string    `json:"by,omitempty"`
}

// Summarize summarizes a state. It returns an error if a record cannot be decoded.
func Summarize(h backup.Header, s *State) (*Summary, error) {
	b := summarizer{
		out: &Summary{Header: h, Tasks: map[string]int{}}, kinds: map[string]*KindSize{}, jobs: map[string]*Job{},
	}
	for key, value := range s.Records("") {
		m, err := migrate.Decode(key, value)
		if err != nil {
			return nil, err
		}
		b.addSize(key, value, m == nil)
		b.addRecord(m)
	}
	for _, j := range b.jobs {
		if err := b.loadKind(s, j); err != nil {
			return nil, err
		}
	}
	return b.summary(), nil
}

type summarizer struct {
	out            *Summary
	kinds          map[string]*KindSize
	jobs           map[string]*Job
	oldest, newest int64
}

func (b *summarizer) addSize(key string, value []byte, unknown bool) {
	name := backup.KindOf(key)
	k := b.kinds[name]
	if k == nil {
		k = &KindSize{Kind: name, Unknown: unknown}
		b.kinds[name] = k
	}
	k.Records++
	k.Bytes += int64(len(key) + len(value))
}

// job returns the entry of a job. Other records of the job may come before its own.
func (b *summarizer) job(key string) *Job {
	if b.jobs[key] == nil {
		b.jobs[key] = &Job{Job: key}
	}
	return b.jobs[key]
}

func (b *summarizer) addRecord(m record.Message) {
	switch m := m.(type) {
	case *record.Cluster:
		b.observeTimes(m.CreatedAt)
		for _, r := range m.Restores {
			b.out.Restores = append(b.out.Restores, Restore{Incarnation: r.Incarnation, Index: r.Index,
				MadeAt: millis(r.MadeAt), At: millis(r.At), By: r.By})
		}
	case *record.Job:
		j := b.job(m.Key)
		j.Instances, j.Deploy = m.Instances, m.Deploy
		switch {
		case m.Removing:
			j.State = "removing"
		case m.Paused:
			j.State = "paused"
		}
		b.observeTimes(m.CreatedAt, m.UpdatedAt)
	case *record.Deploy:
		b.observeTimes(m.CreatedAt, m.EndedAt)
	case *record.Rollout:
		if j := b.job(m.Job); j.State == "" && m.Phase != record.RolloutPhase_ROLLOUT_PHASE_KEEPING {
			j.State = "deploying"
		}
	case *record.Run:
		b.observeTimes(m.CreatedAt, m.EndedAt)
		if !m.State.Terminal() {
			b.job(m.Job).Runs++
		}
	case *record.Task:
		b.observeTimes(m.CreatedAt, m.StateAt)
		if !m.State.Terminal() {
			b.job(m.Job).Tasks++
			b.out.Tasks[record.StateName(m.State)]++
		}
	}
}

// observeTimes widens the summary's time range to include the non-zero timestamps.
func (b *summarizer) observeTimes(at ...int64) {
	for _, t := range at {
		if t != 0 {
			b.newest = max(b.newest, t)
			if b.oldest == 0 || t < b.oldest {
				b.oldest = t
			}
		}
	}
}

// loadKind reads a job's kind from its current spec.
func (b *summarizer) loadKind(s *State, j *Job) error {
	d := new(record.Deploy)
	value := s.Get(record.DeployKey(j.Job, j.Deploy))
	if value == nil {
		return fmt.Errorf("job %s wants deploy %d, which is missing", j.Job, j.Deploy)
	}
	if err := proto.Unmarshal(value, d); err != nil {
		return fmt.Errorf("decode deploy %d of %s: %w", j.Deploy, j.Job, err)
	}
	var spec struct{ Kind api.Kind }
	if err := json.Unmarshal(d.Spec, &spec); err != nil {
		return fmt.Errorf("read the spec of %s, deploy %d: %w", j.Job, j.Deploy, err)
	}
	j.Kind = spec.Kind
	if j.Kind != api.KindService {
		j.Instances = 0
	}
	return nil
}

func (b *summarizer) summary() *Summary {
	for _, k := range b.kinds {
		b.out.Kinds = append(b.out.Kinds, *k)
	}
	slices.SortFunc(b.out.Kinds, func(a, b KindSize) int { return cmp.Compare(a.Kind, b.Kind) })
	b.out.Jobs = make([]Job, 0, len(b.jobs))
	for _, key := range slices.Sorted(maps.Keys(b.jobs)) {
		b.out.Jobs = append(b.out.Jobs, *b.jobs[key])
	}
	if b.newest != 0 {
		oldest, newest := millis(b.oldest), millis(b.newest)
		b.out.Oldest, b.out.Newest = &oldest, &newest
	}
	return b.out
}

func millis(at int64) time.Time { return time.UnixMilli(at).UTC() }

// Verify loads a state like a scheduler does, and returns an error if a scheduler could not continue with it.
func Verify(s *State) error {
	if s.Cluster() == nil {
		return fmt.Errorf("there is no record %q: this is not the state of a cluster that a scheduler ever led",
			record.KeyCluster)
	}
	_, err := s.Load(core.Config{})
	return err
}

// Load returns a core with the state, after its migration.
func (s *State) Load(c core.Config) (*core.Core, error) {
	s, err := s.Migrated()
	if err != nil {
		return nil, err
	}
	var decodeErr error
	loaded, err := core.Load(c, func(yield func(string, core.Record) bool) {
		for key, value := range s.Records("") {
			m, err := migrate.Decode(key, value)
			if err != nil {
				decodeErr = err
				return
			}
			if m != nil && !yield(key, m) {
				return
			}
		}
	})
	return loaded, cmp.Or(decodeErr, err)
}
