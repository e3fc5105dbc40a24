package executor

import (
	"time"

	"github.com/perigee-sched/perigee/api"
)

// startup measures the parts of a task's startup that only its executor sees. It is guarded by task.mu.
type startup struct {
	part                  string    // the current one; "" before the first, and after the last
	since                 time.Time // when it began
	secrets, fetch, setup time.Duration
	artifacts             *api.ArtifactReport
	isDone                bool // the main process has started
	isDoneSent            bool
}

// beginPart ends the current part of the task's startup, and begins the next.
func (t *task) beginPart(part string) {
	if part == api.StartupSecrets && t.definition.Key == "" {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.startup.enter(part)
	t.startup.artifacts = t.artifactReport
}

// enter adds the time so far to the current part, and continues with a part.
func (s *startup) enter(part string) {
	now := time.Now()
	switch s.part {
	case api.StartupSecrets:
		s.secrets += now.Sub(s.since)
	case api.StartupFetch:
		s.fetch += now.Sub(s.since)
	case api.StartupSetup:
		s.setup += now.Sub(s.since)
	}
	s.part, s.since = part, now
}

// finish ends the startup, when the main process has started.
func (s *startup) finish() {
	s.enter("")
	s.isDone = true
}

// addTo completes a report that is being sent. Most updates of a running task need not repeat the times. Those about
// its end do, because a scheduler that has learned a later state from the master drops the earlier updates.
func (s *startup) addTo(r *api.Report, message string) {
	if s.isDoneSent && r.Phase == api.PhaseRun {
		return
	}
	s.enter(s.part)
	r.Artifacts, r.Startup = s.artifacts, &api.StartupTimes{
		Secrets: uint32(s.secrets.Milliseconds()), Fetch: uint32(s.fetch.Milliseconds()),
		Setup: uint32(s.setup.Milliseconds()), Unfinished: s.part,
	}
	// The beginning of the fetch costs no update of its own, so the previous one announces it. An update about a wait
	// for secrets has a message, and another follows it.
	if !s.isDone && (s.part == "" || s.part == api.StartupSecrets && r.Phase == api.PhaseFetch && message == "") {
		r.Startup.Unfinished = api.StartupFetch
	}
	s.isDoneSent = s.isDone
}
