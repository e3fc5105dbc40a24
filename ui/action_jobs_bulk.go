package ui

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/english"
)

// maxBulkJobs is the maximum number of jobs that one form changes.
const maxBulkJobs = 1000

// bulkJobActions returns the actions that apply to several jobs. The selected jobs are in the form values called job.
func bulkJobActions() []*action {
	selectedJobs := func(v *visit) ([]field, error) {
		jobs := v.r.URL.Query()["job"]
		if len(jobs) == 0 {
			return nil, &api.Problem{
				Status: 400, Title: "No job is chosen", Detail: "Choose some jobs in the list first.",
			}
		}
		return []field{
			{Name: "jobs", Label: english.Plural(len(jobs), "job", "jobs"), Type: "textarea",
				Value: strings.Join(jobs, "\n"), Required: true}, reasonField(),
		}, nil
	}
	forEachJob := func(done string, do func(
		v *visit, job, reason string,
	) error) func(*visit, url.Values) (string, string, error) {
		return func(v *visit, form url.Values) (string, string, error) {
			var failed []string
			jobs, more := strings.Fields(form.Get("jobs")), ""
			if len(jobs) > maxBulkJobs {
				return "", "", fmt.Errorf("these are %d jobs, and nothing was changed: choose at most %d at once",
					len(jobs), maxBulkJobs)
			}
			for _, job := range jobs {
				if err := do(v, job, form.Get("reason")); err != nil {
					failed = append(failed, job+": "+problemText(err))
				}
			}
			if n := len(failed); n > 0 {
				if n > strict.MaxProblems {
					failed, more = failed[:strict.MaxProblems], fmt.Sprintf("\nand %d more", n-strict.MaxProblems)
				}
				return "", "", fmt.Errorf("%d of %d jobs were not changed:\n%s%s",
					n, len(jobs), strings.Join(failed, "\n"), more)
			}
			return english.Plural(len(jobs), "job is", "jobs are") + " " + done + ".", "", nil
		}
	}
	return []*action{
		{name: "pause", operation: "pause-job", label: "Pause", danger: true, fields: selectedJobs, basis: jobsBasis,
			explain: "Stops all instances of these services, and starts nothing of these jobs until they are resumed.",
			do: forEachJob("paused", func(v *visit, job, reason string) error {
				_, err := v.PauseJob(v.ctx(), job, reason, writeOptions())
				return err
			})},
		{name: "resume", operation: "resume-job", label: "Resume", fields: selectedJobs, basis: jobsBasis,
			explain: "Starts these jobs again.",
			do: forEachJob("resumed", func(v *visit, job, _ string) error {
				_, err := v.ResumeJob(v.ctx(), job, writeOptions())
				return err
			})},
		{name: "bounce", operation: "bounce-job", label: "Restart all", fields: selectedJobs, basis: jobsBasis,
			explain: "Replaces every instance of these services. Each keeps running until its replacement is ready.",
			do: forEachJob("restarting", func(v *visit, job, reason string) error {
				_, err := v.Bounce(v.ctx(), job, api.BounceRequest{DeployNotes: api.DeployNotes{Message: reason}},
					writeOptions())
				return err
			})},
	}
}
