package oracle

import (
	"cmp"
	"slices"
	"time"
)

// This file models jobs, when their runs begin, and the passing of time.

const (
	maxRuns   = 3 // schedule.max_runs of every job
	maxMissed = 2 // schedule.max_missed
	day       = 24 * time.Hour
	horizon   = 12 * day // no scenario gets that far
)

// rule names a row or a sentence of the specification.
type rule string

type model struct {
	origin, now time.Time
	jobs        []*job // upstream first
	reached     map[rule]bool
	slowKills   bool // a stopped item runs until endItem

	// tieBreak reports whether a run goes first if a run of its upstream job may begin at the same time. The rules
	// allow both orders.
	tieBreak func(*run) bool
	// postponesIntervals reports whether a job's due intervals wait for status updates, as they may after a failover.
	postponesIntervals func(*job) bool
}

func (m *model) reach(r rule) { m.reachIf(r != "", r) }

func (m *model) reachIf(applies bool, r rule) {
	if applies {
		m.reached[r] = true
	}
}

type spec struct {
	tasks           []taskSpec // by name; each names only earlier ones
	timeout         time.Duration
	schedule        *schedule
	overlap, missed string
	after           *job
	afterInterval   string
	afterCleanup    string
}

// job is a workflow, or a cron job, which is modelled as a workflow with one task.
type job struct {
	postponedFor time.Duration // how long its due intervals have waited, which does not make them late
	name         string
	isCron       bool
	spec         spec
	paused       bool
	removed      bool
	attention    map[failedTeardown]*run // the run in which each failed last
	due          []time.Time             // past and future
	decided      time.Time               // due times up to this one were handled
	runs         []*run                  // by creation
	finished     []*run                  // runs that had begun, in the order in which they ended
}

type run struct {
	interval
	job            *job
	number         int
	spec           spec
	mode           string // the workflow's parameter
	state          string
	graph          graph
	tasks          []*task          // upstream first
	everyTask      map[string]*task // includes the tasks of every definition that the run had while waiting
	begun          bool
	cancelled      bool
	timedOut       bool
	ignoreAfter    bool
	notBefore      time.Time
	deadline       time.Time
	backfill       *backfill
	rerun, rerunOf *run

	skipTeardowns bool
	replaced      bool    // overlap: replace has cancelled it
	lastOutcome   outcome // before the rules were last applied
	onlyTeardowns bool    // it is a rerun that retries only teardowns
}

func newJob(name string) *job {
	return &job{name: name, isCron: name == "cron", attention: map[failedTeardown]*run{}}
}

func (j *job) newRun(i interval) *run {
	r := &run{interval: i, job: j, everyTask: map[string]*task{}, mode: "default", state: waiting}
	r.define(j.spec)
	return r
}

// define gives a waiting run a definition. Results kept from earlier runs are preserved.
func (r *run) define(d spec) {
	r.spec, r.tasks = d, nil
	r.graph = newGraph(d.tasks)
	for _, s := range r.graph.sort(d.tasks) {
		t := cmp.Or(r.everyTask[s.name], &task{state: waiting})
		t.taskSpec, r.everyTask[s.name], r.tasks = s, t, append(r.tasks, t)
	}
}

func (j *job) add(r *run) {
	j.runs = append(j.runs, r)
	r.number = len(j.runs)
}

func (j *job) unfinished() []*run {
	return filter(j.runs, func(r *run) bool { return !hasEnded(r.state) })
}

func (j *job) runsByInterval() []*run {
	return slices.SortedStableFunc(slices.Values(j.runs), func(a, b *run) int { return a.end.Compare(b.end) })
}

func (m *model) deploy(j *job, s spec) {
	before := j.spec
	j.spec = s
	if s.schedule != before.schedule {
		m.reschedule(j)
	}
	for _, r := range j.runs {
		if r.state != waiting {
			continue
		}
		planned := r.spec
		r.define(s)
		if r.breaksPlan(planned) {
			m.reach("deploy: leaves a planned rerun")
			r.define(planned)
		} else {
			m.reach("deploy: changes a waiting run")
		}
	}
}

// startManual reports whether the request is accepted.
func (m *model) startManual(j *job, mode string) bool {
	r := j.newRun(last(j.endingWithin(time.Time{}, m.now)))
	r.mode = mode
	return m.request(r)
}

// request adds a run that a user has requested, and reports whether it is accepted.
func (m *model) request(r *run) bool {
	j := r.job
	switch {
	case j.paused, j.isCron && j.spec.overlap == "forbid" && len(j.unfinished()) > 0:
		return false
	case !j.isCron && j.isBusy(r.interval):
		m.reach("interval: one unfinished run")
		return false
	case j.isCron && j.spec.overlap == "allow": // max_runs limits only its schedule
		r.state, r.begun = active, true
	}
	j.add(r)
	return true
}

func (r *run) hasCapacity() bool {
	peers := len(filter(r.job.runs, func(o *run) bool { return o.state == active && o.backfill == r.backfill }))
	switch {
	case r.backfill != nil:
		return peers < r.backfill.limit
	case r.job.spec.schedule == nil:
		return true
	case r.job.spec.overlap == "allow":
		return peers < maxRuns
	}
	return peers == 0
}

// quiesce applies all rules at the current time until nothing changes.
func (m *model) quiesce() {
	for _, j := range m.jobs {
		if !j.paused && !j.removed && !m.postponesIntervals(j) {
			m.catchUp(j)
		}
		for _, r := range j.runs {
			if r.state == active {
				m.advanceRun(r)
			}
		}
	}
	for _, j := range m.jobs {
		for _, r := range j.runs {
			if !m.mayBegin(r) {
				continue
			}
			for _, down := range last(m.jobs).runs {
				if down.spec.after == j && m.mayBegin(down) && m.tieBreak(down) {
					m.beginRun(down)
				}
			}
			m.beginRun(r)
		}
	}
}

func (m *model) mayBegin(r *run) bool {
	return r.state == waiting && !r.job.paused && !m.awaitsMarks(r) && r.hasCapacity() && m.isUpstreamReady(r)
}

func (m *model) beginRun(r *run) {
	r.state, r.begun, r.deadline = active, true, m.now.Add(r.spec.timeout)
	m.advanceRun(r)
}

// nextEvent returns the next due time or deadline, or limit if that is sooner.
func (m *model) nextEvent(limit time.Time) time.Time {
	times := []time.Time{limit}
	for _, j := range m.jobs {
		times = append(times, first(j.due, m.now.Before))
		for _, r := range j.runs {
			if !hasEnded(r.state) {
				times = append(times, r.deadline, r.notBefore)
			}
		}
	}
	return slices.MinFunc(filter(times, m.now.Before), time.Time.Compare).UTC()
}
