// Package tokenuse saves when and from where tokens were last used. Each scheduler collects the uses in memory, since a
// write for each request would be too costly. The leader saves them in one entry, and standbys report theirs to it.
package tokenuse

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

const (
	// saveInterval is how often to save the uses of tokens.
	saveInterval = time.Minute
	// saveTimeout bounds a save, including the last one at shutdown.
	saveTimeout = 3 * time.Second
)

// Scheduler is a Saver's access to the scheduler. *engine.Engine implements it.
type Scheduler interface {
	Do(ctx context.Context, r core.Request) (core.Result, *engine.View, error)
	View() *engine.View
}

// Saver holds the unsaved uses of tokens: the last time and address for each. All its exported fields are required.
type Saver struct {
	Scheduler Scheduler
	// InUse returns the current uses of the tokens that have open streams.
	InUse func(v *engine.View) []core.TokenUse
	// Report sends uses to the leader.
	Report func(ctx context.Context, uses []core.TokenUse) error
	Log    *slog.Logger

	mu   sync.Mutex
	last map[string]core.TokenUse // by ID
}

// Add records uses for the next save. The caller must have checked that their tokens exist.
func (s *Saver) Add(uses ...core.TokenUse) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last = map[string]core.TokenUse{}
	}
	for _, use := range uses {
		if use.At >= s.last[use.ID].At {
			s.last[use.ID] = use
		}
	}
}

func (s *Saver) take() []core.TokenUse {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := slices.SortedFunc(maps.Values(s.last), func(a, b core.TokenUse) int { return cmp.Compare(a.ID, b.ID) })
	clear(s.last)
	return all
}

// Run saves every minute until ctx ends, and then once more. It returns nil.
func (s *Saver) Run(ctx context.Context) error {
	tick := time.NewTicker(saveInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.Save(ctx)
		case <-ctx.Done():
			s.Save(context.WithoutCancel(ctx))
			return nil
		}
	}
}

// Save saves the uses of tokens, or reports them to the leader if this scheduler does not lead. It writes nothing if
// there are none. After a failure, they are saved the next time.
func (s *Saver) Save(ctx context.Context) {
	v := s.Scheduler.View()
	s.Add(s.InUse(v)...)
	now := time.Now().UnixMilli()
	uses := slices.DeleteFunc(s.take(), func(u core.TokenUse) bool {
		t := v.Token(u.ID)
		if t == nil {
			return true
		}
		wasClockWrong := t.LastUsedAt > now
		return u.At < t.LastUsedAt+core.TokenUseInterval && !wasClockWrong
	})
	if len(uses) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	var err error
	if v.Leads {
		_, _, err = s.Scheduler.Do(ctx, core.Request{Op: core.UseTokens{Uses: uses}})
	} else {
		err = s.Report(ctx, uses)
	}
	if err != nil {
		s.Add(uses...)
		s.Log.Debug("cannot save token uses; retrying later", "tokens", len(uses), "error", err)
	}
}
