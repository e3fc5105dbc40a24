// Package recall finds the stored variables that --keep-variables and --variables-from give to jobs, and decides which
// variables a deploy stores. Package config applies them.
package recall

import (
	"fmt"
	"maps"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
)

// Source reads the variables of a cluster's jobs, with one list for each team and stage.
type Source struct {
	// Keeps gives each job its own variables.
	Keeps bool
	// From is the stage whose variables each job gets first, or "".
	From string
	// List returns the jobs of a team and stage, with their variables.
	List func(team, stage string) ([]api.Job, error)

	byScope map[string]map[string]*api.Job
}

func (s *Source) job(key string) (*api.Job, error) {
	scope := api.JobKey(key).Scope()
	if s.byScope[scope] == nil {
		team, stage, _ := api.JobKey(key).Split()
		jobs, err := s.List(team, stage)
		if err != nil {
			return nil, err
		}
		if s.byScope == nil {
			s.byScope = map[string]map[string]*api.Job{}
		}
		s.byScope[scope] = map[string]*api.Job{}
		for i := range jobs {
			s.byScope[scope][jobs[i].Job] = &jobs[i]
		}
	}
	return s.byScope[scope][key], nil
}

// Stored implements config.Options.Recall.
func (s *Source) Stored(key string) (all []config.Stored, err error) {
	team, stage, name := api.JobKey(key).Split()
	if s.From == stage {
		return nil, exit.Usagef("--variables-from %s is the stage of %s itself: that is --keep-variables", stage, key)
	}
	if s.From != "" {
		other := team + "/" + s.From + "/" + name
		job, err := s.job(other)
		if err != nil {
			return nil, err
		}
		all = append(all, storedOf(other, job))
	}
	if !s.Keeps {
		return all, nil
	}
	job, err := s.job(key)
	if job != nil { // a new job has nothing to keep
		all = append(all, storedOf(key, job))
	}
	return all, err
}

// storedOf returns the variables with which a job runs successfully. job is nil if it does not exist.
func storedOf(key string, job *api.Job) config.Stored {
	stored := config.Stored{Stage: api.JobKey(key).Stage()}
	switch {
	case job == nil:
		stored.Unknown = fmt.Sprintf("there is no job %s that you may see: deploy it, or get a role in its stage", key)
	case job.Variables.Deploy == 0:
		stored.Unknown = fmt.Sprintf("no deploy of %s has succeeded: deploy it with --set first", key)
	case job.Variables.Successful == nil:
		stored.Unknown = fmt.Sprintf("deploy %d of %s has stored no variables: deploy that job once with the values "+
			"that it has", job.Variables.Deploy, key)
	default:
		stored.DeployVariables = *job.Variables.Successful
		stored.Origin = fmt.Sprintf("deploy %d of %s", job.Variables.Deploy, key)
	}
	return stored
}

// kept returns a job as it was when its own variables were read, or nil. s may be nil.
func (s *Source) kept(key string) *api.Job {
	if s == nil || !s.Keeps {
		return nil
	}
	return s.byScope[api.JobKey(key).Scope()][key]
}

// BaseOn makes deploys depend on the revisions at which their jobs' own variables were read. A later change could
// otherwise be undone with the values from before it. s may be nil.
func (s *Source) BaseOn(revisions map[string]uint64, jobs []config.Job) {
	for _, j := range jobs {
		if kept := s.kept(j.Spec.Job); kept != nil {
			revisions[j.Spec.Job] = kept.IntentRevision
		}
	}
}

// CheckUndisturbed returns an error if a job is on its way to other variables, which its kept ones would undo once it
// is there. s may be nil.
func (s *Source) CheckUndisturbed(j *config.Job) error {
	kept := s.kept(j.Spec.Job)
	if kept == nil || !kept.Variables.Deploying {
		return nil
	}
	next, current := kept.Variables.Requested, kept.Variables.Successful
	isNext := func(v api.Variables) bool { return next != nil && maps.Equal(next.Values, v) }
	if isNext(j.Given()) || current != nil && isNext(current.Values) {
		return nil
	}
	return &exit.Error{Code: exit.Conflict, Err: fmt.Errorf("%s has a deploy with other variables in progress: "+
		"repeat the command when that has ended, or pass --replace to return to those from before it", j.Spec.Job)}
}

// ToStore returns the variables that jobs store if they are deployed with one request, by job. It returns nil if they
// are too large.
func ToStore(jobs []config.Job) map[string]api.Variables {
	all, size := map[string]api.Variables{}, 0
	for i := range jobs {
		given := jobs[i].Given()
		all[jobs[i].Spec.Job] = given
		size += given.Size()
	}
	if size > api.MaxVariables {
		return nil
	}
	return all
}
