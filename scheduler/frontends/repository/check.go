package repository

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

const (
	// failureThreshold is how many consecutive checks must fail to get a commit before the repository counts as
	// failing. It avoids a notification for each restart of a Git server.
	failureThreshold = 3
)

// check deploys the newest commit unless it is already deployed, and saves the result.
func (f *follower) check(ctx context.Context) {
	repo := proto.CloneOf(f.storedRecord())
	commit, err := f.syncTip(ctx, repo)
	f.awaitsRename = !f.isQuarantined() && f.advanceRenames(ctx, repo)
	if ctx.Err() != nil {
		f.abandon(ctx, repo)
		return
	}
	prev := f.storedRecord()
	f.clearMarker(repo, commit)
	quarantined := errors.Is(err, errQuarantined)
	f.quarantined.Store(quarantined)
	if quarantined {
		err = nil
	}
	last := f.outcomeOf(repo, commit, err)
	f.lastOutcome.Store(last)
	f.fetchFailures++
	if commit != nil || err == nil {
		f.fetchFailures = 0
	}
	event := ""
	switch {
	case quarantined,
		last.waits || err != nil && commit == nil && isTransient(err) && f.fetchFailures < failureThreshold &&
			prev.Problem == "":
	case err != nil:
		f.Log.Warn("a commit is not deployed", "repository", f.Name, "commit", commit.GetId(), "error", last.text)
		if prev.Problem == "" || commit != nil && commit.Id != prev.Failing.GetId() {
			event = "repository.failed"
		}
		if prev.Problem == "" {
			repo.FailingSince = time.Now().UnixMilli()
		}
		repo.Failing, repo.Problem, repo.Problems = commit, last.text, last.problems
	case prev.Problem != "":
		event = "repository.recovered"
		repo.Failing, repo.Problem, repo.Problems, repo.FailingSince = nil, "", nil, 0
	}
	if proto.Equal(prev, repo) {
		return
	}
	if err := f.save(ctx, repo, f.newEvents(repo, event)...); err != nil {
		f.Log.Error("the state of a repository cannot be saved", "repository", f.Name, "error", err)
	}
}

// storedRecord returns the repository's record, which callers must not change.
func (f *follower) storedRecord() *record.Repository {
	if rec := f.Engine.View().Repository(f.Name); rec != nil {
		return rec
	}
	return &record.Repository{Name: f.Name}
}

// save stores the repository's record, and publishes events.
func (f *follower) save(ctx context.Context, repo *record.Repository, events ...*record.Event) error {
	if len(events) == 0 {
		events = []*record.Event{nil}
	}
	repo = proto.CloneOf(repo) // the view retains the record
	for _, e := range events {
		if err := f.do(ctx, core.SaveRepository{Repository: repo, Event: e}); err != nil {
			return err
		}
	}
	return nil
}

// do executes an operation of the scheduler itself.
func (f *follower) do(ctx context.Context, op core.Op) error {
	_, _, err := f.Engine.Do(ctx, core.Request{Actor: "perigee", Op: op})
	return err
}

// describeCommit formats a commit as its subject and short hash.
func describeCommit(c *record.Commit) string {
	if c == nil {
		return ""
	}
	return fmt.Sprintf("%s (%.8s)", c.Message, c.Id)
}

// syncTip deploys the newest commit unless it is already deployed, and records the result in repo. The returned commit
// is nil if the check failed before it could examine one.
func (f *follower) syncTip(ctx context.Context, repo *record.Repository) (commit *record.Commit, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			f.Log.Error("the check of a repository panicked", "repository", f.Name, "panic", cause,
				"stack", string(debug.Stack()))
			err = errors.New(
				"internal error while checking the commit: the scheduler's log has the details; please report it")
		}
	}()
	dir, err := os.MkdirTemp("", "perigee-repository-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	g, err := f.newGit(&f.Repository, dir)
	if err != nil {
		return nil, err
	}
	id, err := g.resolveTip(ctx)
	if err != nil {
		return nil, err
	}
	if err := f.checkQuarantine(ctx, repo, id); err != nil {
		return nil, err
	}
	if f.isDeployed(repo, id) {
		repo.Pending = nil
		return repo.Commit, nil
	}
	commit, err = g.fetch(ctx)
	if err != nil {
		return nil, err
	}
	files := filepath.Join(dir, "files")
	if err := os.Mkdir(files, 0o700); err != nil {
		return nil, err
	}
	if err := g.export(ctx, f.Directory, files); err != nil {
		return commit, err
	}
	if err := f.setMarker(ctx, repo, commit); err != nil {
		return nil, err
	}
	manifest, err := f.loadManifest(ctx, repo, files)
	if err != nil {
		return commit, err
	}
	if err := f.deploy(ctx, repo, commit, manifest); err != nil {
		return commit, err
	}
	repo.Commit, repo.Settings, repo.DeployedAt = commit, f.settingsHash(), time.Now().UnixMilli()
	return commit, nil
}

// isDeployed reports whether a commit was deployed with the current settings.
func (f *follower) isDeployed(repo *record.Repository, commit string) bool {
	return commit == repo.Commit.GetId() && f.settingsHash() == repo.Settings
}

// loadManifest reads the jobs and pools from the exported files of a commit.
func (f *follower) loadManifest(ctx context.Context, repo *record.Repository, files string) (*config.Manifest, error) {
	errTimeout := fmt.Errorf("reading the job files took longer than %s (repositories.timeout)", f.Timeout)
	ctx, cancel := context.WithTimeoutCause(ctx, f.Timeout, errTimeout)
	defer cancel()
	var known []string
	for _, j := range repo.Jobs {
		if !j.Gone {
			known = append(known, j.File)
		}
	}
	for _, p := range repo.Pools {
		if !p.Gone {
			known = append(known, p.File)
		}
	}
	return config.Checkout{Root: files, Directory: f.Directory, SetFile: f.SetFile, Known: sortedUnion(known)}.Read(ctx)
}

// settingsHash identifies the settings that decide which jobs a commit has.
func (f *follower) settingsHash() string {
	text, _ := json.Marshal([]any{f.URL, f.Ref, f.Directory, f.SetFile, f.Teams, f.Stages}) // cannot fail
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%x", sum[:8])
}
