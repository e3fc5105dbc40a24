package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/cli/recall"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/english"
)

// recallFlags are the flags that take variables from earlier deploys.
type recallFlags struct {
	keeps bool
	from  string
	// source has what they have read; nil without these flags.
	source *recall.Source
}

func (f *recallFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.keeps, "keep-variables", false,
		"give each job the variables with which it runs successfully; --set takes precedence")
	c.Flags().Func("variables-from",
		"give each job the variables with which it runs successfully in this `STAGE`, to promote a build",
		func(stage string) error {
			if _, _, _, err := api.ParseJobKey("team/" + stage + "/name"); err != nil {
				return exit.Usagef("is not the name of a stage, such as devel")
			}
			f.from = stage
			return nil
		})
}

// applyTo makes options recall variables, if a flag asks for that.
func (f *recallFlags) applyTo(ctx context.Context, a *app, o *config.Options) error {
	if !f.keeps && f.from == "" {
		return nil
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	f.source = &recall.Source{Keeps: f.keeps, From: f.from, List: func(team, stage string) ([]api.Job, error) {
		return jobsWithVariables(ctx, c, team, stage)
	}}
	o.Recall = f.source.Stored
	return nil
}

func jobsWithVariables(ctx context.Context, c *client.Client, team, stage string) ([]api.Job, error) {
	filter := client.JobFilter{Team: team, Stage: stage, Variables: true}
	return paging.All(func(limit int, cursor string) (*api.Page[api.Job], error) {
		filter.Limit, filter.Cursor = limit, cursor
		return c.Jobs(ctx, filter)
	})
}

// warnOfUnstored warns if the variables of jobs that are deployed with one request are too large to store.
func warnOfUnstored(o *output, jobs []config.Job) {
	if recall.ToStore(jobs) == nil {
		o.warn(fmt.Sprintf("the variables of %s take more than %s, so they are not stored: for --keep-variables and "+
			"--variables-from, move large values into files", english.ListFunc(jobs, maxJobsNamed,
			func(j config.Job) string { return j.Spec.Job }), api.Bytes(api.MaxVariables)))
	}
}

// checkKept returns an error if the variables that some jobs keep would undo a deploy in progress.
func (f *deployFlags) checkKept(jobs []config.Job) error {
	for i := 0; i < len(jobs) && !f.replace; i++ {
		if err := f.file.recall.source.CheckUndisturbed(&jobs[i]); err != nil {
			return err
		}
	}
	return nil
}

// maskedValues returns the values of a job's variables, with secrets masked.
func maskedValues(j *config.Job) []config.Value {
	values := slices.Clone(j.Values)
	if len(values) == 0 {
		return nil
	}
	texts := api.Variables{}
	for _, v := range values {
		texts[v.Name] = v.Text
	}
	shown := texts.OnScreen(&j.Spec)
	for i, v := range values {
		values[i].Text = shown[v.Name]
	}
	return values
}

// variablesText says where the value of each variable came from. Jobs with the same value and origin share a row.
func variablesText(o *output, jobs []config.Job) string {
	var rows []config.Value
	jobsOf := map[config.Value][]string{}
	for i := range jobs {
		for _, v := range maskedValues(&jobs[i]) {
			if jobsOf[v] == nil {
				rows = append(rows, v)
			}
			jobsOf[v] = append(jobsOf[v], jobs[i].Spec.Job)
		}
	}
	if len(rows) == 0 {
		return ""
	}
	t := o.table("VARIABLE", "VALUE", "FROM", "FOR")
	for _, v := range rows {
		users := english.List(jobsOf[v], 2)
		if len(jobs) > 2 && len(jobsOf[v]) == len(jobs) {
			users = fmt.Sprintf("all %d jobs", len(jobs))
		}
		t.Add(v.Name, formatValue(v.Text), plain.Line(v.Origin), users)
	}
	return t.String() + "\n"
}

// recalledText is variablesText if a flag has recalled variables, and otherwise "".
func (f *recallFlags) recalledText(o *output, jobs []config.Job) string {
	if f.source == nil {
		return ""
	}
	return variablesText(o, jobs)
}
