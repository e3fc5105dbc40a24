package repository

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/engine"
)

// Engine provides the state, and stores each repository's progress. *engine.Engine implements it.
type Engine interface {
	View() *engine.View
	LeaderContext(ctx context.Context) (runCtx context.Context, cancel context.CancelFunc, v *engine.View, err error)
	Do(ctx context.Context, r core.Request) (core.Result, *engine.View, error)
}

// Options configure a Runner. All are required.
type Options struct {
	Engine Engine
	// Settings returns the repositories to follow, by name. They may change.
	Settings func() map[string]config.Repository
	// SettingsStale reports whether the settings file is invalid, so that Settings returns an older version.
	SettingsStale func() bool
	// Secret resolves a reference in the settings to the content of a file, or to a field of a stored secret.
	Secret func(from string) ([]byte, error)
	// API returns the handler that serves the requests to deploy jobs.
	API func() http.Handler
	// WithPrincipal returns the context for requests with the permissions of a repository.
	WithPrincipal func(context.Context, *config.Repository) context.Context
	// ChecksumClient returns the HTTP client that reads the checksums of a job's artifacts.
	ChecksumClient func(job string) *http.Client
	// Size is the maximum size of a download in bytes, and Timeout how long one may take.
	Size    int64
	Timeout time.Duration
	Log     *slog.Logger
}

// Runner follows repositories while its scheduler leads. Its methods are safe for concurrent use.
type Runner struct {
	Options
	sem chan struct{} // semaphore with a token for each check in progress

	mu        sync.Mutex
	followers map[string]*follower // by name; nil while this scheduler does not lead
	marked    map[string]uint64    // by name, the epoch in which this process last set the marker of a check
	leftAt    time.Time            // of the last call of Leave
}

const (
	// maxConcurrentChecks limits the checks in progress across all repositories.
	maxConcurrentChecks = 4
	// settingsPollInterval is how often the settings are read.
	settingsPollInterval = time.Second
	// handoverTimeout is how long checks stay stopped after Leave, if this scheduler still leads.
	handoverTimeout = 10 * time.Second
)

// Actor returns the name under which a repository makes changes.
func Actor(name string) string { return core.RepositoryActor(name) }

// New returns a Runner. It does nothing until Run is called.
func New(o Options) *Runner {
	return &Runner{Options: o, sem: make(chan struct{}, maxConcurrentChecks), marked: map[string]uint64{}}
}

// Run follows the repositories whenever this scheduler leads, until ctx ends. It returns nil.
func (r *Runner) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		ctx, cancel, _, err := r.Engine.LeaderContext(ctx)
		if err != nil {
			return nil
		}
		r.lead(ctx)
		cancel()
	}
	return nil
}

// lead follows the repositories for one leadership term, and adapts to changed settings.
func (r *Runner) lead(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	defer r.setFollowers(nil)
	ticker := time.NewTicker(settingsPollInterval)
	defer ticker.Stop()
	active := map[string]*follower{}
	defer func() {
		for _, f := range active {
			f.cancel()
		}
	}()
	for {
		wanted, changed := r.Settings(), false
		for name, f := range active {
			if s, ok := wanted[name]; !ok || !reflect.DeepEqual(s, f.Repository) || r.shouldRestart(f) {
				f.cancel()
				<-f.ended // two checks of a repository would deploy twice
				delete(active, name)
				changed = true
			} else if !f.isQuarantined() && f.quarantined.Swap(false) {
				f.trigger() // it was released
			}
		}
		for _, name := range slices.Sorted(maps.Keys(wanted)) {
			if active[name] == nil {
				f := newFollower(ctx, r, wanted[name])
				wg.Go(f.run)
				active[name], changed = f, true
			}
		}
		if changed {
			r.setFollowers(maps.Clone(active))
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// Leave stops all checks before this scheduler hands over, so that the next leader does not mistake them for crashed
// ones.
func (r *Runner) Leave(ctx context.Context) {
	r.mu.Lock()
	followed := r.followers
	r.leftAt = time.Now()
	r.mu.Unlock()
	for _, f := range followed {
		f.cancel()
	}
	for _, f := range followed {
		select {
		case <-f.ended:
		case <-ctx.Done():
		}
	}
}

// shouldRestart reports whether Leave stopped a follower for a handover that has not happened.
func (r *Runner) shouldRestart(f *follower) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return f.ctx.Err() != nil && time.Since(r.leftAt) > handoverTimeout
}

func (r *Runner) setFollowers(followed map[string]*follower) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followers = followed
}

func (r *Runner) follower(name string) *follower {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.followers[name]
}

// ErrNotFollowed means that a repository is not in the settings, or that this scheduler does not lead.
var ErrNotFollowed = errors.New("the repository is not followed here")

// Check checks a repository now, and returns when the check has ended.
func (r *Runner) Check(ctx context.Context, name string) error {
	f := r.follower(name)
	if f == nil || !reflect.DeepEqual(f.Repository, r.Settings()[name]) { // lead has yet to see new settings
		return ErrNotFollowed
	}
	done := make(chan struct{})
	select {
	case f.requests <- done:
	case <-f.ended:
		return ErrNotFollowed
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-done:
		if f.ctx.Err() != nil { // the check was abandoned
			return ErrNotFollowed
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
