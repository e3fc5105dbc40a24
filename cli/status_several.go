package cli

import (
	"context"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/english"
)

// showStatusOfSeveral shows the problems of the jobs that some names and patterns select, and a row for each job.
func showStatusOfSeveral(ctx context.Context, o *output, c *client.Client, args []string) error {
	jobs, err := jobsOf(ctx, c, args)
	if err != nil {
		return err
	}
	return o.show(jobs, func() {
		printSharedProblems(o, jobs)
		o.printWrapped(func(o *output) { printJobs(o, jobs) })
	})
}

// printSharedProblems prints each cause once, with the jobs that have it.
func printSharedProblems(o *output, jobs []api.Job) {
	var causes []jobText
	var diagnoses []api.Diagnosis
	for _, j := range jobs {
		for _, a := range api.MergeByCause(j.Attention) {
			diagnoses = append(diagnoses, diagnosisOf(a))
			causes = append(causes, jobText{j.Job, a.Headline()})
		}
	}
	for _, shared := range shareTexts(causes) {
		printDiagnosis(o, english.List(shared.jobs, maxNamesInLine)+": ", diagnoses[shared.first])
		o.println()
	}
}
