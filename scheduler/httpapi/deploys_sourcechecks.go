package httpapi

import (
	"context"
	"time"
)

const (
	// How long a response waits for the checks of some jobs, such as those of a drain, or for those of all.
	someSourcesWait = 2 * time.Second
	allSourcesWait  = 10 * time.Second
)

// sourceWarnings checks the sources of jobs after a write, which has succeeded whatever the check finds.
func (s *handlerDeps) sourceWarnings(ctx context.Context, jobs ...string) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*someSourcesWait) // also for recording the results
	defer cancel()
	report, err := s.sources.Check(ctx, jobs, someSourcesWait)
	if err != nil {
		return []string{"images and artifacts were not checked: " + err.Error()}
	}
	return report.Warnings
}
