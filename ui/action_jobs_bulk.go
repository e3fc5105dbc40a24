package ui

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/english"
)

// maxBulkJobs is the maximum number of jobs that one form changes.
const maxBulkJobs = 1000

// bulkJobActions returns the actions that apply to the jobs in the query.
func bulkJobActions() []*action {
	return []*action{
		{name: "pause", operation: "pause-job", label: "Pause", danger: true, basis: jobsBasis("pause-job"),
			explain: "Stops all instances of these services, and starts nothing of these jobs until they are resumed.",
			fields:  staticFields(reasonField()),
			do: forEachJob("Paused", func(v *visit, job, reason string, o client.WriteOptions) error {
				_, err := v.PauseJob(v.ctx(), job, reason, o)
				return err
			})},
		{name: "resume", operation: "resume-job", label: "Resume", basis: jobsBasis("resume-job"),
			explain: "Starts these jobs again.",
			do: forEachJob("Resumed", func(v *visit, job, _ string, o client.WriteOptions) error {
				_, err := v.ResumeJob(v.ctx(), job, o)
				return err
			})},
		{name: "bounce", operation: "bounce-job", label: "Restart all", basis: jobsBasis("bounce-job"),
			explain: "Replaces every instance of these services. Each keeps running until its replacement is ready.",
			fields:  staticFields(reasonField()),
			do: forEachJob("Started to restart", func(v *visit, job, reason string, o client.WriteOptions) error {
				_, err := v.Bounce(v.ctx(), job, api.BounceRequest{DeployNotes: api.DeployNotes{Message: reason}}, o)
				return err
			})},
	}
}

// jobsBasis returns the basis of an operation on the selected jobs. It has one fact for each.
func jobsBasis(operation string) func(*visit, url.Values) (subject, error) {
	return func(v *visit, _ url.Values) (subject, error) { return v.describeSelectedJobs(operation) }
}

func (v *visit) describeSelectedJobs(operation string) (subject, error) {
	jobs := v.selection("job")
	switch n := len(jobs); {
	case n == 0:
		return subject{}, &api.Problem{
			Status: http.StatusBadRequest, Title: "No job is chosen", Detail: "Choose some jobs in the list first.",
		}
	case n > maxBulkJobs:
		return subject{}, &api.Problem{Status: http.StatusBadRequest, Title: "Too many jobs",
			Detail: fmt.Sprintf("%d jobs are chosen: choose at most %d at once.", n, maxBulkJobs)}
	}
	s := subject{Name: english.Count(len(jobs), "job")}
	var revisions []uint64
	for _, job := range jobs {
		j, err := v.Job(v.ctx(), job)
		if isNotFound(err) {
			s.Facts = append(s.Facts, fact{job, "left out: it does not exist"})
			continue
		}
		if err != nil {
			return subject{}, err
		}
		state := fmt.Sprint("deploy ", j.Deploy)
		if j.Paused {
			state += ", paused " + pauseFact(j).Value
		}
		if j.Actions.Has(operation) {
			s.jobs = append(s.jobs, job)
		} else {
			state += " (left out: this is not possible for it now)"
		}
		s.Facts = append(s.Facts, fact{job, state})
		revisions = append(revisions, j.IntentRevision)
	}
	s.version = digestOf(revisions)
	return s, nil
}

type jobChange func(v *visit, job, reason string, o client.WriteOptions) error

// forEachJob returns an action's function that changes each of the selected jobs. verb says what it did.
func forEachJob(verb string, change jobChange) func(*visit, submission) (result, error) {
	return func(v *visit, in submission) (result, error) {
		jobs := in.subject.jobs
		if len(jobs) == 0 {
			return result{}, errors.New("this is not possible for any of these jobs now")
		}
		var failed []string
		for _, job := range jobs {
			if err := change(v, job, in.Get("reason"), in.optionsFor(job)); err != nil {
				failed = append(failed, job+": "+describeError(err))
			}
		}
		n := len(failed)
		if n == 0 {
			return result{text: verb + " " + english.Count(len(jobs), "job") + "."}, nil
		}
		if n > strict.MaxProblems {
			failed = append(failed[:strict.MaxProblems], fmt.Sprintf("and %d more", n-strict.MaxProblems))
		}
		return result{}, fmt.Errorf("%s %d of %s, but not these:\n%s",
			verb, len(jobs)-n, english.Count(len(jobs), "job"), strings.Join(failed, "\n"))
	}
}

// selection returns the distinct values of a query parameter, which are the rows chosen in a list.
func (v *visit) selection(name string) []string {
	return slices.Compact(slices.Sorted(slices.Values(v.r.URL.Query()[name])))
}
