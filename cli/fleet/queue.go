// Package fleet decides which file of `deploy --independent` starts next, and when to stop. It is pure: package cli
// sends the requests, and reports their outcomes.
package fleet

import (
	"slices"
	"time"
)

const (
	// MaxActive is how many files are deployed at a time.
	MaxActive = 8
	// MaxFailures is the number of failed files after which no other starts.
	MaxFailures = 3
)

// State is how far a file has got.
type State string

// The states of a file.
const (
	NotStarted State = "not_started"
	InProgress State = "in_progress"
	Started    State = "started" // and nobody waits for it
	Deployed   State = "deployed"
	Unchanged  State = "unchanged"
	Paused     State = "paused" // its deploy continues when the job is resumed
	Superseded State = "superseded"
	Rejected   State = "rejected" // nothing was changed
	Failed     State = "failed"
)

// States lists the states in the order of a summary.
var States = []State{Deployed, Started, Unchanged, Paused, Superseded, Rejected, Failed, InProgress, NotStarted}

// IsSuccess reports whether the jobs of a file have its specs.
func (s State) IsSuccess() bool {
	return s == Deployed || s == Started || s == Unchanged || s == Paused
}

// File is a job file in a Queue.
type File struct {
	State State
	// Needs has the indexes of the files that must be deployed first.
	Needs []int
	// IsUnderWay means that an earlier command has started its deploy.
	IsUnderWay bool
	// FailedAt is when the same change last failed; zero if it has not.
	FailedAt time.Time
	// IsBroken means that it still has a failure of an earlier command. Finding that again stops no other file.
	IsBroken bool
}

// Queue hands out files. Deploys that are under way come first, since they count as active. Earlier failures come last,
// the oldest first, so that repeating a command reaches every file.
type Queue struct {
	files    []*File
	waiting  []int
	active   int
	failures int
}

// NewQueue returns a queue of the files that have not started. It updates their states.
func NewQueue(files []*File) *Queue {
	var underWay, others []int
	for i, f := range files {
		if f.State != NotStarted {
			continue
		}
		if f.IsUnderWay {
			underWay = append(underWay, i)
		} else {
			others = append(others, i)
		}
	}
	slices.SortStableFunc(others, func(a, b int) int { return files[a].FailedAt.Compare(files[b].FailedAt) })
	return &Queue{files: files, waiting: append(underWay, others...)}
}

// Next starts a file and returns its index, or false if none may start now.
func (q *Queue) Next() (int, bool) {
	if q.active == MaxActive || q.HasStopped() {
		return 0, false
	}
	at := slices.IndexFunc(q.waiting, func(i int) bool { return len(q.Missing(i)) == 0 })
	if at < 0 && q.active == 0 {
		at = slices.IndexFunc(q.waiting, q.waitsOnlyForCycle)
	}
	if at < 0 {
		return 0, false
	}
	i := q.waiting[at]
	q.waiting = slices.Delete(q.waiting, at, at+1)
	q.files[i].State = InProgress
	q.active++
	return i, true
}

// waitsOnlyForCycle reports whether a file needs itself through others, and none that has failed. Such files can be
// valid, since only their jobs must not form a cycle. The scheduler decides that.
func (q *Queue) waitsOnlyForCycle(file int) bool {
	seen := map[int]bool{}
	for todo := q.Missing(file); len(todo) > 0; todo = todo[1:] {
		i := todo[0]
		if q.files[i].State != NotStarted {
			return false
		}
		if !seen[i] {
			seen[i] = true
			todo = append(todo, q.Missing(i)...)
		}
	}
	return seen[file]
}

// Missing returns the files that a file needs, and that have not succeeded.
func (q *Queue) Missing(file int) []int {
	return slices.DeleteFunc(slices.Clone(q.files[file].Needs),
		func(i int) bool { return q.files[i].State.IsSuccess() })
}

// Finish records the outcome of a file that Next has returned. A rejection harms no job, so it stops no other file.
func (q *Queue) Finish(file int, outcome State) {
	q.files[file].State = outcome
	q.active--
	if outcome == Failed && !q.files[file].IsBroken {
		q.failures++
	}
}

// IsIdle reports whether every file that has started has an outcome.
func (q *Queue) IsIdle() bool { return q.active == 0 }

// HasStopped reports whether too many files have failed.
func (q *Queue) HasStopped() bool { return q.failures >= MaxFailures }
