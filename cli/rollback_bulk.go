package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/fleet"
	"github.com/perigee-sched/perigee/internal/english"
)

// bulkRollback is a rollback of several jobs.
type bulkRollback struct {
	client  *client.Client
	request api.RollbackRequest
	fleets  []string // the IDs of --fleet
	key     string
	wait    waitFlags

	byJob map[string]*plannedReturn
}

// plannedReturn is the decision for one job, with the state that it rests on.
type plannedReturn struct {
	fleet.Return
	job     *api.Job
	deploys []api.Deploy
}

func (b *bulkRollback) run(cmd *cobra.Command, a *app, args []string, yes, isPlan bool) error {
	if b.request.To != 0 {
		return exit.Usagef("--to is for one job, since each job numbers its own deploys")
	}
	b.key = cmp.Or(b.key, rand.Text())
	change := bulkChange{verb: "Roll back", yes: yes, timeout: b.wait.timeout, allowsNone: true, list: b.printReturns,
		needsYes: true,
		skip:     func(*api.Job) string { return "" },
		prepare: func(ctx context.Context, jobs []api.Job) ([]api.Job, error) {
			return b.decide(ctx, a.output, jobs, strings.Join(args, ", "))
		},
		apply: b.apply}
	if !isPlan {
		a.outages.isFollowing = true
		return change.run(cmd, a, b.client, args)
	}
	change.yes, change.list = true, func(*output, []api.Job) {}
	change.apply = func(ctx context.Context, o *output, j *api.Job, _ client.WriteOptions) error {
		return planRollback(ctx, o, b.client, j.Job, b.byJob[j.Job].To)
	}
	return change.run(cmd, a, b.client, args)
}

// decide returns the jobs to roll back, and names the others. It fails unless some job returns, or has returned.
func (b *bulkRollback) decide(ctx context.Context, o *output, jobs []api.Job, selection string) ([]api.Job, error) {
	all, err := readJobs(ctx, jobs, b.decideJob)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(p *plannedReturn) bool { return p.IsUnrelated })
	if len(all) == 0 {
		return nil, exit.NotFoundf("no job of %s has a deploy of the fleet %s: `perigee deploy list JOB --wide` shows "+
			"the fleets of a job", selection, strings.Join(b.fleets, " or "))
	}
	var returning []api.Job
	var causes []jobText
	b.byJob = map[string]*plannedReturn{}
	for _, p := range all {
		if p.Obstacle != "" {
			causes = append(causes, jobText{p.job.Job, p.Obstacle})
			continue
		}
		b.byJob[p.job.Job] = p
		returning = append(returning, *p.job)
	}
	for _, shared := range shareTexts(causes) {
		o.notice("left out: %s (%s)", english.List(shared.jobs, maxJobsNamed), shared.text)
	}
	if len(returning) == 0 && !slices.ContainsFunc(all, func(p *plannedReturn) bool { return p.IsDone }) {
		return nil, &exit.Error{Code: exit.Conflict, Err: fmt.Errorf("no job of %s can be rolled back", selection)}
	}
	return returning, nil
}

// decideJob reads the job before its deploys, so that its revision guards against any later change.
func (b *bulkRollback) decideJob(ctx context.Context, listed *api.Job) (*plannedReturn, error) {
	j, err := b.client.Job(ctx, listed.Job)
	if err != nil {
		return nil, err
	}
	deploys, err := b.client.Deploys(ctx, j.Job, maxDeploysChecked, "")
	if err != nil {
		return nil, err
	}
	p := &plannedReturn{job: j, deploys: deploys.Items, Return: fleet.RollBack(j)}
	if len(b.fleets) > 0 {
		p.Return = fleet.Undo(b.fleets, j, deploys.Items)
	}
	return p, nil
}

func (b *bulkRollback) printReturns(o *output, jobs []api.Job) {
	t := o.table("JOB", "HEALTH", "FROM", "TO", "DEPLOYED", "BY")
	for _, j := range jobs {
		p := b.byJob[j.Job]
		row := []string{j.Job, o.health(j.Health), fmt.Sprint(j.Deploy), "", "", "a rollback is in progress"}
		to := cmp.Or(p.To, j.RollbackTo)
		if i := slices.IndexFunc(p.deploys, func(d api.Deploy) bool { return d.Number == to }); i >= 0 {
			d := &p.deploys[i]
			row = append(row[:3], fmt.Sprint(to), o.ago(d.CreatedAt)+" ago", authorAndMessage(d))
		}
		t.Add(row...)
	}
	t.print()
}

// apply rolls one job back, and prints only its outcome.
func (b *bulkRollback) apply(ctx context.Context, o *output, j *api.Job, _ client.WriteOptions) error {
	r, p := b.request, b.byJob[j.Job]
	r.To, r.BasedOn = p.To, &p.job.IntentRevision
	options := client.WriteOptions{IdempotencyKey: fleet.KeyOf(b.key, j.Job)}
	var w *api.WrittenDeploy
	err := await.OutlastFailover(ctx, b.client, func() (err error) {
		w, err = startRollback(ctx, o, b.client, j.Job, r, options)
		return err
	})
	if err != nil {
		return err
	}
	if b.wait.detached() || w.Outcome.State.Over() {
		return followRollback(ctx, o, b.client, w, b.wait)
	}
	o.warn(w.Warnings...)
	if w.State == api.DeployRollingBack {
		return awaitQuietly(ctx, o, b.client, w, api.DeployRolledBack, api.DeployCancelled)
	}
	return awaitQuietly(ctx, o, b.client, w, api.DeploySucceeded)
}
