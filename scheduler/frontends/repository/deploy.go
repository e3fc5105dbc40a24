package repository

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/client/inprocess"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// deploy deploys the jobs and pools that a commit changes, and records them in repo. If the commit has any problem,
// nothing is deployed. Changes that have to wait are left to the next check.
func (f *follower) deploy(
	ctx context.Context, repo *record.Repository, commit *record.Commit, m *config.Manifest,
) error {
	v := f.Engine.View()
	changes, jobRecords, err := f.jobChanges(v, repo, commit, m.ByFile())
	if err != nil {
		return err
	}
	if err := f.savePending(ctx, v, repo, changes); err != nil {
		return err
	}
	pools, poolRecords, err := f.poolChanges(repo, commit, m.Pools, changes)
	if err != nil {
		return err
	}
	renames, returned := f.findRenames(v, repo, jobRecords, changes)
	next := &record.Repository{
		Jobs: jobRecords, Pools: poolRecords, Ignored: abridgeIgnored(m.Ignored), Renames: renames,
	}
	if err := checkContents(next, changes); err != nil {
		return err
	}
	ctx, c, err := f.newClient(ctx)
	if err != nil {
		return err
	}
	if err := f.prepare(ctx, c, repo, changes, pools); err != nil {
		return err
	}
	if err := f.saveRenames(ctx, c, repo, renames, returned); err != nil {
		return err
	}
	if pools, err = f.setPools(ctx, c, repo, commit, pools); err != nil {
		return err
	}
	if err := f.startAll(ctx, c, repo, commit, changes); err != nil {
		return err
	}
	if pools, err = f.setPools(ctx, c, repo, commit, pools); err != nil {
		return err
	}
	if len(pools) > 0 {
		return waitErrorf("pool %s is still used in a stage that the commit takes from it", pools[0].Name)
	}
	repo.Jobs, repo.Pools, repo.Ignored = next.Jobs, next.Pools, next.Ignored
	return nil
}

// newClient returns a client of the API, and the context that gives its requests the repository's permissions.
func (f *follower) newClient(ctx context.Context) (context.Context, *client.Client, error) {
	parent := &http.Request{RemoteAddr: "127.0.0.1:0", Header: http.Header{}}
	c, err := client.New("http://perigee", client.WithUserAgent("repository"),
		client.WithCopyProgress(func([]api.CopyProgress) bool { return false }), // the commit waits instead
		client.WithHTTPClient(&http.Client{Transport: inprocess.Transport{API: f.API(), Parent: parent}}))
	return f.WithPrincipal(ctx, &f.Repository), c, err
}

// startAll starts the deploys of all files that need not wait.
func (f *follower) startAll(
	ctx context.Context, c *client.Client, repo *record.Repository, commit *record.Commit, changes []change,
) error {
	waits := new(waitError)
	delayed := map[string]bool{} // jobs that wait
	for _, ch := range sortByDependency(changes) {
		if ch = f.dropOvertaken(repo, ch); len(ch.jobs) == 0 {
			continue
		}
		err := ch.checkDependencies(delayed)
		if err == nil {
			err = f.startDeploys(ctx, c, repo, ch, commit)
		}
		var wait *waitError
		switch {
		case errors.As(err, &wait):
			waits.add(f.scopesOf(ch.jobs, wait.Error()), wait.Error())
			for _, j := range ch.jobs {
				delayed[j.Spec.Job] = true
			}
		case err != nil:
			return f.newRejection(ch.jobs, fmt.Sprintf("%s: %v", ch.jobs[0].File, err))
		default:
			for _, rec := range ch.recs {
				settle(repo, rec)
			}
		}
	}
	if len(waits.problems) > 0 {
		return waits
	}
	return nil
}

// jobChanges returns the jobs that a commit changes, by file, and the records of all jobs after their deploy.
func (f *follower) jobChanges(
	v *engine.View, repo *record.Repository, commit *record.Commit, files [][]config.Job,
) (changes []change, all []*record.RepositoryJob, err error) {
	prev := map[string]*record.RepositoryJob{}
	for _, j := range repo.Jobs {
		prev[j.Job] = j
	}
	fileOf := map[string]int{}
	var errs rejection
	for i, file := range files {
		var defined change
		for _, j := range file {
			team, stage, _ := api.JobKey(j.Spec.Job).Split()
			if !f.Follows(stage) {
				continue
			}
			if !f.MayDeploy(team) {
				errs.add(scopesInFile(repo, j.File),
					fmt.Sprintf("%s:%d: %s is a job of the team %s, and this repository may only deploy jobs of %s",
						j.File, j.Line, j.Spec.Job, team, strings.Join(f.Teams, ", ")))
				continue
			}
			digest, err := jobDigest(&j)
			if err != nil {
				return nil, nil, f.newRejection([]config.Job{j}, err.Error())
			}
			rec := &record.RepositoryJob{Job: j.Spec.Job, File: j.File, Digest: digest, Commit: commit.Id}
			if n := j.Spec.Instances; n != nil {
				rec.Instances = new(uint32(*n))
			}
			defined.add(j, rec)
			fileOf[rec.Job] = i
			all = append(all, rec)
			delete(prev, j.Spec.Job)
		}
		if ch := selectJobs(v, repo, defined); len(ch.jobs) > 0 {
			ch.elsewhere = func(job string) bool { other, ok := fileOf[job]; return ok && other != i }
			changes = append(changes, ch)
		}
	}
	switch {
	case len(errs.problems) > 0:
		return nil, nil, &errs
	case len(all) > maxJobs:
		return nil, nil, fmt.Errorf("the commit has %d jobs, and a repository may have %d: "+
			"follow its directories separately", len(all), maxJobs)
	}
	for name, old := range prev { // jobs that left the repository stay until a user removes them
		if v.Job(name) != nil {
			all = append(all, &record.RepositoryJob{
				Job: name, File: old.File, Commit: old.Commit, Deploy: old.Deploy, Group: old.Group, Gone: true,
			})
		}
	}
	slices.SortFunc(all, func(a, b *record.RepositoryJob) int { return strings.Compare(a.Job, b.Job) })
	return changes, all, nil
}

// jobDigest returns a hash of a job's definition, including its checksum references.
func jobDigest(j *config.Job) ([]byte, error) {
	text, err := j.Spec.Canonical()
	if err != nil {
		return nil, err
	}
	sum := sha256.New()
	sum.Write(text)
	for _, c := range j.Checksums {
		u, err := url.Parse(c.URL)
		if err != nil || u.Scheme != "file" {
			sum.Write([]byte(c.URL))
			continue
		}
		// The content counts, since the directory differs each time. Checkout.Read has checked that u.Path is in it.
		if err := copyChecksum(sum, u.Path); err != nil {
			return nil, fmt.Errorf("%s:%d: the checksum file cannot be read: %w", j.File, j.Line, errors.Unwrap(err))
		}
	}
	return sum.Sum(nil)[:12], nil
}

// copyChecksum copies a checksum file, as far as config.Resolve would read it.
func copyChecksum(dst io.Writer, path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = io.Copy(dst, io.LimitReader(f, config.MaxChecksumSize+1))
	return err
}

// startDeploys starts the deploys of one file, and updates its records. Like `perigee deploy`, it deploys several jobs
// of a file as a group: putting them in one file means all or none. Files do not wait for each other.
func (f *follower) startDeploys(
	ctx context.Context, c *client.Client, repo *record.Repository, ch change, commit *record.Commit,
) error {
	if f.deploysHeld() {
		return waitErrorf(msgDeploysHeld)
	}
	v := f.Engine.View()
	replaced, err := f.checkObstacles(v, repo, ch)
	if err != nil {
		return err
	}
	replace := replaced != replacesNothing
	notes := api.DeployNotes{Author: commit.Author, Message: describeCommit(commit)}
	if page := f.commitLink(commit.Id); page != "" {
		notes.Links = map[string]string{"commit": page}
	}
	// No idempotency key is derived from the commit: if the ref returned to it, the stored response would deploy
	// nothing.
	if len(ch.jobs) == 1 && replaced != replacesGroup {
		w, err := c.StartDeploy(ctx, &api.DeployRequest{
			Spec: &ch.jobs[0].Spec, DeployNotes: notes, Replace: replace, BasedOn: new(f.basedOn(v, repo, ch.recs[0])),
		}, client.WriteOptions{})
		if err != nil {
			return waitOnConflict(err)
		}
		addSpec(ch.recs[0], w.Digest)
		if w.Changed || replace { // an equivalent spec leaves the repository's deploy in progress
			ch.recs[0].Deploy = w.Number
		}
		return nil
	}
	group := &api.DeployGroupRequest{DeployNotes: notes, Replace: replace, BasedOn: map[string]uint64{}}
	for i, j := range ch.jobs {
		group.BasedOn[j.Spec.Job] = f.basedOn(v, repo, ch.recs[i])
		group.Specs = append(group.Specs, j.Spec)
	}
	w, err := c.StartGroup(ctx, group, client.WriteOptions{})
	if err != nil {
		return waitOnConflict(err)
	}
	for _, rec := range ch.recs {
		rec.Group = w.ID
	}
	return nil
}

// waitOnConflict converts a rejection because of a deploy or a copy in progress, which is temporary, to a waitError.
// So it does for a newer change, which the next check records. It returns other errors unchanged.
func waitOnConflict(err error) error {
	var p *api.Problem
	if errors.As(err, &p) && (p.Deploy != nil || p.Type == api.ProblemSuperseded) {
		return waitErrorf("%s", p.Detail)
	}
	if p != nil && len(p.Copying) > 0 {
		return waitErrorf("%s is being copied to the mirror", p.Copying[0].Image)
	}
	return err
}
