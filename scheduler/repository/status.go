package repository

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// List returns all repositories by name, without their jobs.
func (r *Runner) List(v *engine.View) []api.Repository {
	all := []api.Repository{}
	for name := range r.Settings() {
		one, _ := r.Get(v, name)
		one.Jobs = nil
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b api.Repository) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// Get returns a repository, or false if none with this name is followed.
func (r *Runner) Get(v *engine.View, name string) (api.Repository, bool) {
	s, has := r.Settings()[name]
	if !has {
		return api.Repository{}, false
	}
	out := api.Repository{Name: name, URL: secret.Text(s.URL), Ref: s.Ref, Directory: s.Directory, Teams: s.Teams, Stages: s.Stages, Every: s.Every, State: api.RepositoryUnchecked}
	rec := v.Repository(name)
	out.Commit, out.DeployedAt = commitFor(&s, rec.GetCommit()), moment(rec.GetDeployedAt())
	if rec.GetCommit() != nil {
		out.State = api.RepositoryDeployed
	}
	for _, j := range rec.GetJobs() {
		state, number := resultOf(v, j)
		one := api.RepositoryJob{Job: j.Job, File: j.File, Commit: j.Commit, Deploy: cmp.Or(j.Deploy, number), Group: j.Group, Gone: j.Gone}
		if state != record.DeployState_DEPLOY_STATE_UNSPECIFIED {
			one.State = api.DeployState(record.StateName(state))
		}
		out.Jobs = append(out.Jobs, one)
	}
	f := r.follower(name)
	if f != nil {
		out.CheckedAt = moment(f.checkedAt.Load())
	}
	switch {
	case rec.GetProblem() != "":
		out.State, out.Problems, out.Failing, out.Since = api.RepositoryFailing, strings.Split(rec.Problem, "\n"), commitFor(&s, rec.Failing), moment(rec.FailingSince)
	case f != nil && f.note.Load() != "":
		out.State, out.Problems = api.RepositoryFailing, strings.Split(f.note.Load(), "\n")
	}
	if f != nil && f.waits.Load() {
		out.State, out.Problems = api.RepositoryWaiting, strings.Split(f.note.Load(), "\n")
	}
	return out, true
}

// Using returns the fields of a stored secret that the settings of repositories name, by repository.
func (r *Runner) Using(secret string) map[string][]string {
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

func moment(ms int64) *time.Time {
	if ms == 0 {
		return nil
	}
	t := time.UnixMilli(ms).UTC()
	return &t
}

func commitFor(s *config.Repository, c *record.Commit) *api.Commit {
	if c == nil {
		return nil
	}
	return &api.Commit{ID: c.Id, Author: c.Author, Message: c.Message, At: time.UnixMilli(c.At).UTC(), URL: pageOf(s, c.Id)}
}

func (f *follower) page(commit string) string { return pageOf(&f.Repository, commit) }

// pageOf returns the page of a commit at the usual place of the repository's server, or "" if it has none.
func pageOf(s *config.Repository, commit string) string {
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
	between := "/commit/"
	switch host := u.Hostname(); {
	case strings.Contains(host, "gitlab"):
		between = "/-/commit/"
	case host == "bitbucket.org":
		between = "/commits/"
	}
	page.Path = strings.TrimSuffix(strings.TrimSuffix(u.Path, "/"), ".git") + between + commit
	return page.String()
}
