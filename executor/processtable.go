package executor

import (
	"sync"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// processTable holds the states of a task's sidecars and hooks. Every status update carries them if they have changed.
// Otherwise a change triggers its own update, which costs the scheduler a durable write. So the delay between such
// updates doubles while a process keeps changing, as a crash-looping sidecar does.
type processTable struct {
	report func() // sends an update

	mu         sync.Mutex
	entries    []processEntry
	changed    bool
	scheduled  bool // a report is scheduled
	delay      time.Duration
	reportedAt time.Time // time of the last report

	promptReports int       // how many more may bypass the delay
	promptAt      time.Time // when the last of those is due
}

type processEntry struct {
	api.Process
	logs *process.Logs // source of its last line on stderr; nil before it starts
}

// Bounds of the delay before a change triggers its own update. The delay resets after a quiet period.
const (
	minReportDelay = time.Second
	maxReportDelay = 5 * time.Minute
)

// maxPromptReports is how many failures and recoveries of a service's sidecars bypass the delay, since a deploy may be
// waiting for them.
const maxPromptReports = 16

func newProcessTable(spec *api.Spec, report func()) *processTable {
	t := &processTable{report: report, delay: minReportDelay}
	if spec.Kind == api.KindService {
		t.promptReports = maxPromptReports
	}
	for _, s := range spec.Sidecars {
		t.entries = append(t.entries, processEntry{Process: api.Process{Name: s.Name, State: api.ProcessWaiting}})
	}
	for _, h := range spec.After {
		t.entries = append(t.entries, processEntry{Process: api.Process{Name: h.Name, State: api.ProcessWaiting}})
	}
	return t
}

// set changes the state of a process and schedules a report.
func (t *processTable) set(name string, change func(*processEntry)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.entries {
		entry := &t.entries[i]
		if entry.Name != name {
			continue
		}
		before := entry.Process
		change(entry)
		if entry.Failures != before.Failures || entry.Recovered != before.Recovered {
			t.schedulePromptReport()
		}
	}
	t.changed = true
	if t.scheduled {
		return
	}
	t.scheduled = true
	quiet := time.Since(t.reportedAt)
	if quiet > 2*t.delay {
		t.delay = minReportDelay
	}
	time.AfterFunc(max(t.delay-quiet, minReportDelay), func() {
		t.mu.Lock()
		t.scheduled = false
		pending := t.changed // no other update has carried the change
		if pending {
			t.delay = min(2*t.delay, maxReportDelay)
		}
		t.mu.Unlock()
		if pending {
			t.report()
		}
	})
}

// schedulePromptReport reports a change after the minimum delay, if the task has such reports left. The caller holds
// mu.
func (t *processTable) schedulePromptReport() {
	if t.promptReports == 0 || time.Now().Before(t.promptAt) {
		return
	}
	t.promptReports--
	t.promptAt = time.Now().Add(minReportDelay)
	time.AfterFunc(minReportDelay, func() {
		t.mu.Lock()
		pending := t.changed
		t.mu.Unlock()
		if pending {
			t.report()
		}
	})
}

// takeIfChanged returns the states for an update, nil if none has changed since the last one.
func (t *processTable) takeIfChanged() (all []api.Process) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.changed {
		return nil
	}
	t.changed, t.reportedAt = false, time.Now()
	for _, m := range t.entries {
		if m.logs != nil && m.Message != "" {
			m.Message = withLastLine(m.Message, m.logs)
		}
		all = append(all, m.Process)
	}
	return all
}
