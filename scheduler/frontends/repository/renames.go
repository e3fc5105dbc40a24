package repository

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// A commit that removes a scheduled job and adds one with the same command has renamed it, and the work must not be
// done twice. A rename is recorded before the commit's deploys begin, and the old job is paused once the new one is
// scheduled. Each write is conditional on the old job's revision, so it never overrules a person, even if the next
// leader repeats it.

const (
	renameWaiting   = record.RenameState_RENAME_STATE_WAITING
	renameTentative = record.RenameState_RENAME_STATE_TENTATIVE
	renameDone      = record.RenameState_RENAME_STATE_DONE
)

// scheduledCommand identifies what a job runs: its command, or those of all its tasks. It is "" without a schedule.
func scheduledCommand(s *api.Spec) string {
	if s.Schedule == nil {
		return ""
	}
	if s.Kind != api.KindWorkflow {
		return commandOf(s, "")
	}
	var commands []string
	for _, t := range s.Tasks {
		if t != nil {
			commands = append(commands, commandOf(&t.Spec, t.Run))
		}
	}
	slices.Sort(commands)
	return strings.Join(commands, "\n")
}

// commandOf identifies the command of a job or task. otherJob is the job that a task runs instead, or "".
func commandOf(s *api.Spec, otherJob string) string {
	image := ""
	if s.Command == "" && len(s.Entrypoint) == 0 { // the image has the program
		image, _, _ = strings.Cut(s.Image, "@")
		if tag := strings.LastIndex(image, ":"); tag > strings.LastIndex(image, "/") {
			image = image[:tag]
		}
	}
	words := slices.Concat([]string{otherJob, image, strings.TrimSpace(s.Command)}, s.Entrypoint, s.Args)
	text, _ := json.Marshal(words) // cannot fail
	return string(text)
}

// findRenames returns the renames once a commit is deployed, and the earlier ones whose job it defines again. next has
// the commit's jobs.
func (f *follower) findRenames(
	v *engine.View, repo *record.Repository, next []*record.RepositoryJob, changes []change,
) (renames, returned []*record.Rename) {
	isDefined := map[string]bool{}
	for _, j := range next {
		isDefined[j.Job] = !j.Gone
	}
	earlier := map[string]*record.Rename{}
	for _, r := range repo.Renames {
		earlier[r.Job] = r
	}
	added := addedByCommand(repo, earlier, changes)
	for _, old := range repo.Jobs {
		r := earlier[old.Job]
		switch {
		case isDefined[old.Job]:
			if r != nil {
				returned = append(returned, r)
			}
		case r != nil && (r.State != renameWaiting || isDefined[r.Successor]):
			renames = append(renames, r)
		case len(added) > 0 && (r != nil || !old.Gone):
			job := v.Job(old.Job)
			spec, err := api.ParseSpec(v.Deploy(old.Job, job.GetDeploy()).GetSpec())
			if err != nil {
				continue // the job is removed
			}
			rename := &record.Rename{Job: old.Job, Successor: added[scheduledCommand(spec)], Revision: job.Revision}
			if rename.Successor != "" {
				renames = append(renames, rename)
			}
		}
	}
	return renames, returned
}

// addedByCommand returns the scheduled jobs that a commit adds, by their scheduledCommand. renamed has the jobs that an
// earlier commit has removed, even if it was not deployed completely.
func addedByCommand(repo *record.Repository, renamed map[string]*record.Rename, changes []change) map[string]string {
	added := map[string]string{}
	for _, ch := range changes {
		for i := range ch.jobs {
			spec := &ch.jobs[i].Spec
			old := storedJob(repo, spec.Job)
			isAdded := old == nil || old.Gone || renamed[spec.Job] != nil
			if isAdded && spec.Schedule != nil {
				added[scheduledCommand(spec)] = spec.Job
			}
		}
	}
	return added
}

// saveRenames resumes the jobs whose rename a commit reverts, and durably records its renames.
func (f *follower) saveRenames(
	ctx context.Context, c *client.Client, repo *record.Repository, renames, returned []*record.Rename,
) error {
	for _, r := range returned {
		if r.State == renameWaiting || !f.isCurrent(f.Engine.View(), r) {
			continue
		}
		_, err := c.ResumeJob(ctx, r.Job, client.WriteOptions{IfMatch: &r.Revision})
		if err != nil && !isStale(err) {
			return fmt.Errorf("resume %s: %w", r.Job, err)
		}
	}
	if slices.Equal(renames, repo.Renames) {
		return nil
	}
	old := repo.Renames
	repo.Renames = renames
	repo.Settings = "" // if the ref returns to repo.Commit, that has to revert them
	err := f.save(ctx, repo)
	if err != nil {
		repo.Renames = old
	}
	return err
}

func isStale(err error) bool {
	p, ok := errors.AsType[*api.Problem](err)
	return ok && p.Status == http.StatusPreconditionFailed
}

// isCurrent reports whether the old job of a rename is still the repository's to pause and resume.
func (f *follower) isCurrent(v *engine.View, r *record.Rename) bool {
	job := v.Job(r.Job)
	isUnchanged := job != nil && !job.Removing && job.Revision == r.Revision
	return isUnchanged && f.isInScope(scopeOf(r.Job)) && f.otherOwner(v, f.Name, r.Job) == ""
}

// advanceRenames pauses the renamed jobs whose successors are scheduled. It reports whether to try again soon.
func (f *follower) advanceRenames(ctx context.Context, repo *record.Repository) (isPending bool) {
	if len(repo.Renames) == 0 {
		return false
	}
	v := f.Engine.View()
	groups := activeGroups(v)
	repo.Renames = slices.DeleteFunc(repo.Renames, func(r *record.Rename) bool { return !f.isCurrent(v, r) })
	for _, r := range repo.Renames {
		if r.State == renameDone {
			continue
		}
		isSettled, hasSuccessor := groups[r.Successor] == nil, isScheduled(v, r.Successor)
		var err error
		switch {
		case r.State == renameWaiting && hasSuccessor && !hasWorkflowInProgress(v, r):
			err = f.pauseRenamed(ctx, r)
		case r.State == renameTentative && !exists(v, r.Successor):
			err = f.resumeRenamed(ctx, r)
		}
		if err != nil && ctx.Err() == nil {
			f.Log.Warn("a renamed job cannot be paused or resumed", "repository", f.Name, "job", r.Job, "error", err)
		}
		if r.State == renameTentative && isSettled && err == nil {
			r.State = renameDone
		}
		isPending = isPending || !isSettled || err != nil || r.State == renameWaiting && hasSuccessor
	}
	return isPending
}

func exists(v *engine.View, key string) bool {
	job := v.Job(key)
	return job != nil && !job.Removing
}

// hasWorkflowInProgress reports whether a pause would hold up a run of a workflow from before its successor's deploy.
// Later runs do the successor's work, and a busy workflow always has one.
func hasWorkflowInProgress(v *engine.View, rename *record.Rename) (isInProgress bool) {
	if v.Job(rename.Job).GetPaused() {
		return false
	}
	replacedAt := v.Deploy(rename.Successor, v.Job(rename.Successor).GetDeploy()).GetCreatedAt()
	v.RunsDescending(rename.Job, "", func(r *record.Run) bool {
		canProceed := r.Since != 0 && !r.State.Terminal() && !r.Blocked
		isInProgress = canProceed && r.CreatedAt <= replacedAt
		return !isInProgress
	})
	return isInProgress
}

func (f *follower) pauseRenamed(ctx context.Context, r *record.Rename) error {
	ctx, c, err := f.newClient(ctx)
	if err != nil {
		return err
	}
	reason := "a commit has replaced it with a scheduled job that has the same command"
	if scopeOf(r.Successor) == scopeOf(r.Job) { // otherwise its readers may not see that one
		reason += ": " + r.Successor
	}
	w, err := c.PauseJob(ctx, r.Job, reason, client.WriteOptions{IfMatch: &r.Revision})
	if err != nil {
		return err
	}
	r.State, r.Revision = renameTentative, w.Revision
	if !w.Changed {
		r.Revision = 0 // the pause is a person's, so isCurrent ends the rename
	}
	return nil
}

func (f *follower) resumeRenamed(ctx context.Context, r *record.Rename) error {
	ctx, c, err := f.newClient(ctx)
	if err != nil {
		return err
	}
	w, err := c.ResumeJob(ctx, r.Job, client.WriteOptions{IfMatch: &r.Revision})
	if err != nil {
		return err
	}
	r.State, r.Revision = renameWaiting, w.Revision
	return nil
}
