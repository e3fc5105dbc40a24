package repository

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/access"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// List returns the repositories that a reader may see, by name and without their jobs. A nil reader sees everything.
func (r *Runner) List(v *engine.View, reader *access.Principal) []api.Repository {
	all := []api.Repository{}
	for name := range r.Settings() {
		if repo, ok := r.Get(v, name, reader); ok {
			repo.Jobs, repo.Pools, repo.Ignored = nil, nil, nil
			all = append(all, repo)
		}
	}
	slices.SortFunc(all, func(a, b api.Repository) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Followed is like List for the repositories that this scheduler is following: none unless it leads.
func (r *Runner) Followed() []api.Repository {
	return slices.DeleteFunc(r.List(r.Engine.View(), nil), func(repo api.Repository) bool {
		return r.follower(repo.Name) == nil
	})
}

// Sources returns the repositories that deploy a job, by name and each with only that job. A task job has the same
// source as its workflow.
func (r *Runner) Sources(v *engine.View, job string, reader *access.Principal) []api.Repository {
	job = cmp.Or(v.Job(job).GetWorkflow(), job)
	all := []api.Repository{}
	for _, name := range slices.Sorted(maps.Keys(r.Settings())) {
		if _, ok := v.Repository(name).FindJob(job); !ok {
			continue
		}
		repo, _ := r.Get(v, name, reader)
		repo.Jobs = slices.DeleteFunc(repo.Jobs, func(j api.RepositoryJob) bool { return j.Job != job })
		repo.Pools, repo.Ignored = nil, nil
		if len(repo.Jobs) > 0 {
			all = append(all, repo)
		}
	}
	return all
}

// Get returns the status of a repository, limited to the teams and stages that reader may see. It returns false if no
// repository with this name is followed, or if the reader sees none of its teams and stages. A nil reader sees
// everything.
func (r *Runner) Get(v *engine.View, name string, reader *access.Principal) (api.Repository, bool) {
	s, ok := r.Settings()[name]
	if !ok || reader != nil && !reader.MayAny(access.Viewer, s.Teams, s.Stages) {
		return api.Repository{}, false
	}
	vis := visibilityOf(reader, &s)
	out := api.Repository{
		Name:      name,
		URL:       secret.MaskText(s.URL),
		Ref:       s.Ref,
		Directory: s.Directory,
		Teams:     s.Teams,
		Stages:    s.Stages,
		Every:     s.Every,
		State:     api.RepositoryUnchecked,
	}
	rec := v.Repository(name)
	out.Jobs, out.Pools = r.withOtherOwners(v, name, visibleJobs(v, rec, vis)), visiblePools(v, rec, vis)
	if vis.all {
		out.Ignored = rec.GetIgnored()
	}
	if c := rec.GetCommit(); c != nil {
		changedVisible := slices.ContainsFunc(out.Jobs, func(j api.RepositoryJob) bool { return j.Commit == c.Id })
		out.State, out.DeployedAt = api.RepositoryDeployed, record.OptionalTime(rec.DeployedAt)
		out.Commit = toAPICommit(&s, c, vis.all || changedVisible)
	}
	summarize(&out)
	last := new(outcome)
	if f := r.follower(name); f != nil {
		out.CheckedAt, last = record.OptionalTime(f.checkedAt.Load()), cmp.Or(f.lastOutcome.Load(), last)
	}
	if rec.GetProblem() != "" {
		var anyVisible bool
		out.Problems, anyVisible = vis.filterProblems(rec.Problem, rec.Problems)
		out.State, out.Since = api.RepositoryFailing, record.OptionalTime(rec.FailingSince)
		out.Failing = toAPICommit(&s, rec.Failing, anyVisible)
	}
	switch q := v.Quarantine(api.QuarantineRepository, name); {
	case q != nil:
		out.State, out.Since = api.RepositoryFailing, record.OptionalTime(q.At)
		out.Problems = []string{fmt.Sprintf("the repository is quarantined: %s. An operator releases it with `%s`",
			q.Reason, api.QuarantineRepository.ReleaseCommand(name))}
	case last.waits:
		out.State, out.Failing, out.Since = api.RepositoryWaiting, nil, nil // a rejected commit is no longer the newest
		out.Problems, _ = vis.filterProblems(last.text, last.problems)
	case last.text != "" && rec.GetProblem() == "":
		out.State = api.RepositoryFailing
		out.Problems, _ = vis.filterProblems(last.text, last.problems)
	}
	if r.SettingsStale() { // the error itself may name other teams' repositories
		out.State = api.RepositoryFailing
		out.Problems = append(out.Problems,
			"repositories.file is invalid, so its previous version is still in use: `perigee doctor` shows the error")
	}
	return out, true
}

// visibleJobs returns the visible jobs of a repository.
func visibleJobs(v *engine.View, rec *record.Repository, vis visibility) (jobs []api.RepositoryJob) {
	for _, j := range rec.GetJobs() {
		if !vis.canSeeScope(scopeOf(j.Job)) {
			continue
		}
		a := lastAttempt(v, rec.Name, j)
		job := api.RepositoryJob{
			Job:    j.Job,
			File:   j.File,
			Commit: j.Commit,
			Deploy: cmp.Or(j.Deploy, a.deploy.GetNumber()),
			Group:  j.Group,
			Gone:   j.Gone,
		}
		if a.state != record.DeployState_DEPLOY_STATE_UNSPECIFIED {
			job.State = api.DeployState(record.StateName(a.state))
		}
		job.Sync, job.Detail = a.syncState(v, j)
		if job.Sync == api.SyncOrphaned && isScheduled(v, j.Job) {
			job.StillScheduled = true
			job.Detail = "its schedule still starts runs, although it is " + job.Detail
		}
		if job.Sync != "" {
			job.Detail = plain.OneLine(job.Detail, maxDetail)
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// isScheduled reports whether a job has a schedule, and is not paused.
func isScheduled(v *engine.View, key string) bool {
	job := v.Job(key)
	spec, err := api.ParseSpec(v.Deploy(key, job.GetDeploy()).GetSpec())
	return err == nil && spec.Schedule != nil && !job.Paused && !job.Removing
}

// withOtherOwners accounts for jobs that another repository defines too. One that has moved there is not an orphan.
func (r *Runner) withOtherOwners(v *engine.View, name string, jobs []api.RepositoryJob) (own []api.RepositoryJob) {
	for _, j := range jobs {
		other := ""
		if j.Sync == api.SyncOrphaned || j.Sync == api.SyncModified {
			other = r.otherOwner(v, name, j.Job)
		}
		if other != "" {
			j.Detail += "; repository " + other + " defines it too: delete it from one of them"
		}
		if other == "" || !j.Gone {
			own = append(own, j)
		}
	}
	return own
}

func (r *Runner) otherOwner(v *engine.View, name, job string) (owner string) {
	for other := range r.Settings() {
		rec := v.Repository(other)
		if i, ok := rec.FindJob(job); ok && other != name && !rec.Jobs[i].Gone {
			owner = max(owner, other)
		}
	}
	return owner
}

// visiblePools returns the visible pools of a repository.
func visiblePools(v *engine.View, rec *record.Repository, vis visibility) (pools []api.RepositoryPool) {
	for _, p := range rec.GetPools() {
		pool, live := api.RepositoryPool{Pool: p.Name, File: p.File, Commit: p.Commit, Slots: int(p.Slots),
			Stages: p.Stages}, v.Pool(p.Name)
		pool.Sync, pool.Detail = poolSync(p, live)
		if pool.Sync == api.SyncModified &&
			!vis.canSeePool(p.Name, live.Stages) {
			pool.Detail = "moved to other stages"
		}
		if pool.Sync != "" && vis.canSeePool(p.Name, p.Stages) {
			pools = append(pools, pool)
		}
	}
	return pools
}

const (
	maxOutOfSync = 10  // lines in a summary
	maxDetail    = 400 // characters
)

// summarize sums up the sync states of a repository's jobs and pools.
func summarize(r *api.Repository) {
	var failed, drifted []string
	r.Sync = map[api.SyncState]int{}
	add := func(name string, state api.SyncState, detail string) {
		r.Sync[state]++
		if state == api.SyncFailed {
			failed, r.State = append(failed, name+": "+detail), api.RepositoryDegraded
		} else if state.IsOutOfSync() {
			drifted = append(drifted, name+": "+detail)
		}
	}
	for _, j := range r.Jobs {
		add(j.Job, j.Sync, j.Detail)
		if j.StillScheduled {
			drifted = append(drifted, j.Job+": "+j.Detail)
		}
	}
	for _, p := range r.Pools {
		add("pool "+p.Pool, p.Sync, p.Detail)
	}
	r.OutOfSync = slices.Concat(failed, drifted)[:min(len(failed)+len(drifted), maxOutOfSync)]
}

// SecretUsers returns, by repository, the fields of a stored secret that its settings refer to.
func (r *Runner) SecretUsers(secret string) map[string][]string {
	all := map[string][]string{}
	for name, s := range r.Settings() {
		for _, from := range []string{s.Login, s.Push} {
			if field, uses := strings.CutPrefix(from, secret+"#"); uses {
				all[name] = append(all[name], field)
			}
		}
	}
	return all
}

// toAPICommit describes a commit, with its author and message only if detailed is set.
func toAPICommit(s *config.Repository, c *record.Commit, detailed bool) *api.Commit {
	if c == nil {
		return nil
	}
	out := &api.Commit{ID: c.Id, At: time.UnixMilli(c.At).UTC(), URL: commitURL(s, c.Id)}
	if detailed {
		out.Author, out.Message = c.Author, c.Message
	}
	return out
}

func (f *follower) commitLink(commit string) string { return commitURL(&f.Repository, commit) }

// commitURL returns the web page of a commit, from commit_url or else by the convention of the repository's server. It
// returns "" if there is none.
func commitURL(s *config.Repository, commit string) string {
	if s.CommitURL != "" {
		return strings.ReplaceAll(s.CommitURL, "{commit}", commit)
	}
	text := s.URL
	if _, rest, short := strings.Cut(text, "@"); short && !strings.Contains(text, "://") { // git@host:path
		text = "ssh://" + strings.Replace(rest, ":", "/", 1)
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return ""
	}
	page := url.URL{Scheme: u.Scheme, Host: u.Host}
	if u.Scheme == "ssh" {
		page.Scheme, page.Host = "https", u.Hostname()
	}
	infix := "/commit/"
	switch host := u.Hostname(); {
	case strings.Contains(host, "gitlab"):
		infix = "/-/commit/"
	case host == "bitbucket.org":
		infix = "/commits/"
	}
	return page.String() + strings.TrimSuffix(strings.TrimSuffix(u.EscapedPath(), "/"), ".git") + infix + commit
}
