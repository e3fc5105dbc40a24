package usage

import (
	"context"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Agent is an agent with running tasks.
type Agent struct {
	URL, Host string
	// Tasks is their number.
	Tasks int
	// CurrentTasks maps executors to their current tasks, for executors that have run other tasks before. The
	// first task of an executor has the executor's id.
	CurrentTasks map[string]string
}

// Options configure a Meter. All except OnMeasurement and Log are required.
type Options struct {
	// Interval is the interval between queries of an agent; 0 disables measurements.
	Interval time.Duration
	// IsLeader reports whether this scheduler leads. Only the leader measures.
	IsLeader func() bool
	// Agents returns the agents with running tasks.
	Agents func() []*Agent
	// Running returns a task, or nil if it is not running.
	Running func(task string) *record.Task
	// OnMeasurement receives each measurement. It must not block.
	OnMeasurement func(Measurement)
	// Transport is used for requests to agents.
	Transport http.RoundTripper
	// Log defaults to slog.Default.
	Log *slog.Logger
}

// Meter measures the resource usage of tasks.
type Meter struct {
	Options
	// Failed counts failed queries.
	Failed   atomic.Uint64
	round    atomic.Int64 // the latest roundTime
	rejected atomic.Bool  // the last responses were 401 or 403

	mu    sync.RWMutex
	tasks map[string]*series
	slow  map[string]slowAgent // by host
	// unreported counts the consecutive responses that list a task's container without statistics.
	unreported map[string]int
}

// slowAgent is an agent whose last response was slow.
type slowAgent struct {
	pause          time.Duration // for that response
	throttledUntil time.Time
}

// New returns a Meter. Call Run to start it.
func New(o Options) *Meter {
	if o.Log == nil {
		o.Log = slog.Default()
	}
	return &Meter{Options: o, tasks: map[string]*series{}, slow: map[string]slowAgent{},
		unreported: map[string]int{}}
}

const (
	// maxConcurrentQueries is the number of concurrent queries, since some agents may not respond.
	maxConcurrentQueries = 16
	// throttleFactor limits the time that agents spend on responses to 1/throttleFactor: with the posix isolators, an
	// agent reads all of /proc for each container. maxThrottle is the longest delay.
	throttleFactor = 50
	maxThrottle    = 5 * time.Minute
	// These stretch the interval in a large cluster, so that measuring takes about a tenth of a core at most.
	timePerTask, timePerAgent = 100 * time.Microsecond, 10 * time.Millisecond
	// leaderPollInterval is how often a scheduler checks whether it has become the leader.
	leaderPollInterval = time.Second
)

// Run measures until ctx is done, and then returns nil.
func (m *Meter) Run(ctx context.Context) error {
	if m.Interval <= 0 {
		<-ctx.Done()
		return nil
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	sem := make(chan struct{}, maxConcurrentQueries)
	for ctx.Err() == nil {
		m.prune()
		var agents []*Agent
		if m.IsLeader() {
			agents = m.Agents()
		}
		if len(agents) == 0 {
			retry.Sleep(ctx, min(m.Interval, leaderPollInterval))
			continue
		}
		m.round.Store(int64(m.roundTime(agents)))
		next, gap := time.Now(), m.Period()/time.Duration(len(agents))
		for _, a := range agents {
			if !m.IsLeader() {
				break
			}
			select {
			case sem <- struct{}{}:
			case <-ctx.Done():
				return nil
			}
			wg.Go(func() {
				defer func() { <-sem }()
				if start := time.Now(); !m.isThrottled(a.Host, start) {
					m.measure(ctx, a)
					m.throttle(a.Host, start, time.Now())
				}
			})
			next = next.Add(gap)
			retry.Sleep(ctx, time.Until(next))
		}
	}
	return nil
}

// Period returns the time between two measurements of a task, unless its agent is slow. In a large cluster, it is
// longer than Interval.
func (m *Meter) Period() time.Duration { return max(m.Interval, time.Duration(m.round.Load())) }

// roundTime returns the time in which each agent is queried once.
func (m *Meter) roundTime(agents []*Agent) time.Duration {
	tasks := 0
	for _, a := range agents {
		tasks += a.Tasks
	}
	return max(m.Interval, time.Duration(tasks)*timePerTask, time.Duration(len(agents))*timePerAgent)
}

func (m *Meter) isThrottled(host string, now time.Time) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return now.Before(m.slow[host].throttledUntil)
}

// throttle delays the next query of an agent in proportion to its response time, unless only one response was slow.
func (m *Meter) throttle(host string, start, ended time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch last, pause := m.slow[host], min(throttleFactor*ended.Sub(start), maxThrottle); {
	case pause <= m.Interval:
		delete(m.slow, host)
	case start.After(last.throttledUntil): // queries that overlap have waited for the same stall
		m.slow[host] = slowAgent{pause, ended.Add(min(pause, last.pause))}
	}
}

// prune drops the measurements of tasks that have ended, or all if another scheduler leads.
func (m *Meter) prune() {
	if !m.IsLeader() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.tasks, m.unreported = map[string]*series{}, map[string]int{}
		return
	}
	m.mu.RLock()
	known := slices.AppendSeq(make([]string, 0, len(m.tasks)), maps.Keys(m.tasks))
	known = slices.AppendSeq(known, maps.Keys(m.unreported))
	m.mu.RUnlock()
	stale := slices.DeleteFunc(known, func(task string) bool { return m.Running(task) != nil })
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, task := range stale {
		delete(m.tasks, task)
		delete(m.unreported, task)
	}
}

func (m *Meter) measure(ctx context.Context, a *Agent) {
	all, err := m.queryContainers(ctx, a)
	if err != nil {
		if ctx.Err() == nil {
			m.Failed.Add(1)
			m.Log.Debug("cannot query an agent for task usage", "agent", a.Host, "error", err)
		}
		return
	}
	now := time.Now()
	for _, c := range all {
		task, reused := a.CurrentTasks[c.Executor]
		if !reused {
			task = c.Executor
		}
		t := m.Running(task)
		if t == nil {
			continue
		}
		task = t.Id // the same text, so that the response's copy can be freed
		if c.Statistics == nil || c.Statistics.Memory <= 0 {
			m.addUnreported(task)
			continue
		}
		// With cgroups, agents report only anonymous memory.
		c.Statistics.Memory += float64(t.SharedMemory) * 1024
		m.add(task, reused, c.Statistics, now, time.UnixMilli(t.LaunchedAt))
		m.addReportedPeak(t, now)
		if m.OnMeasurement != nil {
			m.OnMeasurement(Measurement{
				Task: task, CPUSeconds: c.Statistics.User + c.Statistics.System, Reused: reused,
				Memory: c.Statistics.Memory,
			})
		}
	}
}

func (m *Meter) addUnreported(task string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unreported[task]++
}

// IsUnreported reports whether a task's agent keeps responding without statistics for its container. It may do so once
// while the container starts.
func (m *Meter) IsUnreported(task string) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.unreported[task] > 1
}

// add adds a measurement. The CPU usage is the average since the previous measurement or since a recent launch. For
// older tasks, as after a failover, and later tasks of an executor, the first measurement only sets the starting point.
func (m *Meter) add(task string, reused bool, stats *statistics, now, launched time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.unreported, task)
	s := m.tasks[task]
	elapsed := max(now.Sub(launched).Seconds(), 1)
	if s != nil {
		elapsed = stats.Timestamp - s.clock
	} else {
		s = &series{}
		m.tasks[task] = s
		if reused || now.Sub(launched) > 2*m.Period() {
			s.seconds, s.clock = stats.User+stats.System, stats.Timestamp
			return
		}
	}
	seconds := stats.User + stats.System
	used := max(seconds-s.seconds, 0)
	s.seconds, s.clock = seconds, stats.Timestamp
	if elapsed <= 0 { // a repeated measurement, or the clock was set back
		return
	}
	use := Sample{CPUs: float32(used / elapsed), Memory: float32(stats.Memory), Disk: -1}
	if stats.Disk != nil {
		use.Disk = float32(*stats.Disk)
	}
	s.add(now, use)
}

// addReportedPeak adds the peak of memory that a task's executor has reported, which measurements mostly miss. It
// covers the task's whole life, so it belongs to the last hour only if it has risen, or if the task is that young.
func (m *Meter) addReportedPeak(t *record.Task, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.tasks[t.Id]
	isOld := now.Sub(time.UnixMilli(t.LaunchedAt)) > Points*Width
	switch {
	case s == nil: // it was forgotten since its measurement
	case s.at == 0 && isOld:
		s.reportedPeak = t.PeakMemory
	case s.at != 0 && t.PeakMemory > s.reportedPeak:
		s.reportedPeak = t.PeakMemory
		s.memory.raiseTo(s.last, float32(t.PeakMemory)*1024)
	}
}

// Measured returns the number of tasks with measurements.
func (m *Meter) Measured() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.tasks)
}

// Latest returns the latest measurement of a task, or false if there is none.
func (m *Meter) Latest(task string) (u Sample, at time.Time, known bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if s := m.tasks[task]; s != nil && s.at != 0 {
		return s.latest, time.UnixMilli(s.at), true
	}
	return Sample{}, time.Time{}, false
}

// Hour returns the usage of a task in the last hour.
func (m *Meter) Hour(task string) Hour {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if s := m.tasks[task]; s != nil {
		return s.hour(time.Now())
	}
	return Hour{}
}
