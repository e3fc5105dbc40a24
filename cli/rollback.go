package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/internal/english"
)

func rollbackCommand(a *app) *cobra.Command {
	var to uint
	var r api.RollbackRequest
	var notes noteFlags
	var wait waitFlags
	var yes, plan bool
	var key string
	var fleets []string
	c := &cobra.Command{
		Use: "rollback JOB...", Short: "Roll a job back to an earlier deploy", Args: cobra.MinimumNArgs(1),
		Long: `Rolls a job back. If a deploy is in progress, or the old set of a blue-green deploy is
still kept, the job returns immediately. Otherwise it is deployed again with the spec of an
earlier deploy: that of --to, or the last successful one with a different spec. If its
image or an artifact is gone, nothing changes, unless you pass --unchecked.

It is safe to repeat. Without --to, it waits for a rollback that is in progress, and continues
one that has failed. After a completed rollback, manual or automatic, it changes nothing: for an
hour it exits with 0, and later it is refused. To go further back, pass --to.

A secret with on_change: deploy keeps its newest version, unless the deploy of that version
has failed. To take back a wrong value, run perigee secret rollback.

Exit status: 0 once the instances are back, otherwise that of a deploy. If somebody else
changes the job while you are asked, nothing happens, and the status is 13.` + bulkHelp + `

--fleet undoes one perigee deploy --independent, which prints the ID. It leaves out the jobs
that this has not changed, has created, or that somebody has deployed since. Like any
rollback, it keeps the numbers of instances.`,
		Example: "  perigee rollback web/prod/checkout\n  perigee rollback web/prod/checkout --to 12 --yes\n" +
			"  perigee rollback 'web/prod/*' --fleet 3f9c2ab417e0",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJobs(func(cmd *cobra.Command, c *client.Client, args []string) (err error) {
			r.DeployNotes, err = notes.notes()
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("to") && to == 0 {
				return exit.Usagef("--to 0: `perigee deploy list %s` lists the deploys there are", args[0])
			}
			r.To = uint32(to)
			if jobpattern.SelectsSeveral(args) || len(fleets) > 0 {
				b := &bulkRollback{client: c, request: r, fleets: fleets, key: key, wait: wait}
				return b.run(cmd, a, args, yes, plan)
			}
			if plan {
				return planRollback(cmd.Context(), a.output, c, args[0], r.To)
			}
			if !yes {
				shown, err := confirmRollback(cmd.Context(), a, c, args[0], r)
				if err != nil {
					return err
				}
				shown.bind(&r)
			}
			ctx, cancel := await.WithTimeout(cmd.Context(), wait.timeout)
			defer cancel()
			w, err := startRollback(ctx, a.output, c, args[0], r, client.WriteOptions{IdempotencyKey: key})
			if err != nil {
				return err
			}
			return followRollback(ctx, a.output, c, w, wait)
		}),
	}
	c.Flags().UintVar(&to, "to", 0, "number of the deploy to roll back to")
	must(c.RegisterFlagCompletionFunc("to", complete(a, deployNumbers, cobra.ShellCompDirectiveKeepOrder)))
	namesVar(c, &fleets, "fleet", "only undo the deploy --independent with this ID; may be repeated")
	c.MarkFlagsMutuallyExclusive("to", "fleet")
	notes.add(c)
	c.Flags().BoolVar(&r.Replace, "replace", false,
		"with --to: replace a deploy that is in progress, instead of failing")
	c.Flags().BoolVar(&r.Unchecked, "unchecked", false,
		"do not check that the images and artifacts still exist, and stop working tasks without checking other systems")
	c.Flags().BoolVar(&plan, "plan", false, "only show what would change")
	confirm.AddFlag(c, &yes, "do not ask for confirmation")
	c.Flags().StringVar(&key, "idempotency-key", "",
		"execute this request only once, even if it is repeated with the same key")
	wait.add(c)
	return c
}

func startRollback(
	ctx context.Context, o *output, c *client.Client, job string, r api.RollbackRequest, options client.WriteOptions,
) (*api.WrittenDeploy, error) {
	w, err := c.Rollback(ctx, job, r, options)
	if p, ok := errors.AsType[*api.Problem](err); ok && p.Status == http.StatusPreconditionFailed {
		return nil, &exit.Error{Code: exit.Superseded, Err: err}
	}
	return w, explainDeployConflict(o, err, "--replace")
}

// rollbackPlan is the output of `rollback --plan`.
type rollbackPlan struct {
	Job     string               `json:"job"`
	From    uint32               `json:"from"`
	To      uint32               `json:"to"`
	Changes []api.SpecChange     `json:"changes"`
	Secrets []api.RollbackSecret `json:"secrets,omitempty"`
	Reason  string               `json:"reason,omitempty"` // why nothing would change
}

// planRollback shows how the spec that a rollback would return to differs from the job's. to is 0 for the default.
func planRollback(ctx context.Context, o *output, c *client.Client, job string, to uint32) error {
	j, err := c.Job(ctx, job)
	if err != nil {
		return err
	}
	p := rollbackPlan{Job: job, From: j.Deploy, To: cmp.Or(to, j.RollbackTo), Changes: []api.SpecChange{}}
	if done := j.RolledBack; p.To == 0 && done != nil {
		if done.Refused {
			return &exit.Error{Code: exit.Conflict, Err: errors.New(done.Message)}
		}
		p.To, p.Reason = j.Deploy, done.Message
		return o.show(p, func() { o.printf("Nothing would change, since %s.\n", done.Message) })
	}
	if p.To == 0 {
		return exit.NotFoundf("%s has no deploy to return to: `perigee deploy list %[1]s` lists those for --to", job)
	}
	target, err := rollbackTarget(ctx, c, job, p.To)
	if err != nil {
		return err
	}
	if j.Spec == nil || target.Spec == nil {
		return exit.Failf("the specs of deploys %d and %d cannot be compared, since one cannot be read", p.From, p.To)
	}
	target.Spec.Instances = j.Spec.Instances // a rollback keeps the number of instances
	p.Changes = append(p.Changes, api.DiffDeploys(api.Deploy{Spec: j.Spec, Defaults: j.Defaults}, *target)...)
	p.Secrets = target.RollbackSecrets
	return o.show(p, func() {
		o.printf("%s would return from deploy %d to deploy %d%s: %s\n%s", o.paint(bold, job), p.From, p.To,
			prefixed(", ", authorAndMessage(target)), english.Count(len(p.Changes), "change"), changesText(o, p.Changes))
		if len(p.Changes) == 0 && len(p.Secrets) == 0 {
			o.println("The job already has that spec. The rollback would move the instances that run another, if any.")
		}
		for _, secret := range p.Secrets {
			o.printf("It would use %s.\n", secret.String())
		}
	})
}

// shownRollback is the subject of a confirmation.
type shownRollback struct {
	job *api.Job
	to  *api.Deploy // nil if there is no deploy to return to
}

// bind makes a request do what was shown, or nothing.
func (s shownRollback) bind(r *api.RollbackRequest) {
	if s.to != nil {
		r.To = s.to.Number
	}
	r.BasedOn = &s.job.IntentRevision
}

// confirmRollback asks for confirmation, and names the deploy that the job would return to.
func confirmRollback(
	ctx context.Context, a *app, c *client.Client, job string, r api.RollbackRequest,
) (shown shownRollback, err error) {
	shown.job, err = c.Job(ctx, job)
	if err != nil {
		return shown, err
	}
	if r.To == 0 && shown.job.RolledBack != nil {
		return shown, nil // nothing will change, and the response says why
	}
	if number := cmp.Or(r.To, shown.job.RollbackTo); number != 0 {
		shown.to, err = rollbackTarget(ctx, c, job, number)
		if err != nil {
			return shown, err
		}
	}
	if err := a.confirm(false, shown.question(a, job, r)); err != nil {
		return shown, err
	}
	return shown, shown.checkSecrets(ctx, c)
}

// rollbackTarget returns a deploy that a job can return to.
func rollbackTarget(ctx context.Context, c *client.Client, job string, number uint32) (*api.Deploy, error) {
	d, err := c.Deploy(ctx, job, number)
	if err == nil && d.Archived {
		return nil, exit.NotFoundf("only the history still has deploy %d of %s: deploy its spec from a file instead",
			number, job)
	}
	return d, err
}

// checkSecrets returns an error if the rollback would no longer use the versions of secrets that were shown.
func (s shownRollback) checkSecrets(ctx context.Context, c *client.Client) error {
	if s.to == nil || len(s.to.RollbackSecrets) == 0 {
		return nil
	}
	now, err := c.Deploy(ctx, s.to.Job, s.to.Number)
	if err != nil {
		return err
	}
	for _, secret := range now.RollbackSecrets {
		isSame := func(old api.RollbackSecret) bool { return old.Name == secret.Name && old.Version == secret.Version }
		if !slices.ContainsFunc(s.to.RollbackSecrets, isSame) {
			return &exit.Error{Code: exit.Superseded,
				Err: fmt.Errorf("the rollback would now use %s, so nothing was changed", secret)}
		}
	}
	return nil
}

func (s shownRollback) question(a *app, job string, r api.RollbackRequest) string {
	j, target := s.job, ""
	if to := s.to; to != nil {
		target = fmt.Sprintf(" to deploy %d (%s)", to.Number,
			joinNonEmpty(", ", authorAndMessage(to), outcomePhrase(string(to.State))+" "+a.ago(to.CreatedAt)+" ago"))
		for _, secret := range to.RollbackSecrets {
			target += ", with " + secret.String()
		}
	}
	switch d := j.LatestDeploy; {
	case r.To != 0 || d == nil:
	case !d.State.Over():
		return fmt.Sprintf("Undo deploy %d of %s (%s), which is in progress%s?", d.Number, job,
			joinNonEmpty(", ", authorAndMessage(d), "began "+a.ago(d.CreatedAt)+" ago"), prefixed(", and return", target))
	case j.RollbackTo == j.Deploy, d.Kind == api.DeployOfRollback && d.State == api.DeployFailed:
		return fmt.Sprintf("Continue the unfinished rollback of %s%s?", job, target)
	}
	return fmt.Sprintf("Roll %s back from deploy %d%s?", job, j.Deploy, target)
}

// followRollback waits until instances have returned, after a write that undoes a deploy or starts a
// rollback deploy.
func followRollback(ctx context.Context, o *output, c *client.Client, w *api.WrittenDeploy, f waitFlags) error {
	isNewDeploy := w.Kind == api.DeployOfRollback && w.State != api.DeployRollingBack && w.EndedBy == ""
	if isNewDeploy && w.Changed && !o.isJSON() {
		for _, name := range slices.Sorted(maps.Keys(w.Secrets)) {
			o.printf("Deploy %d uses version %d of secret %s.\n", w.Number, w.Secrets[name], name)
		}
	}
	switch {
	case !w.Changed && w.State == api.DeploySucceeded:
		return printDeployResult(o, w, "", "Nothing to change: JOB stays on deploy NUMBER.")
	case isNewDeploy, w.State == api.DeployInProgress:
		return followStarted(ctx, o, c, w, f)
	case w.Changed && w.State.Over() && !o.isJSON(): // no instance had to return
		o.warn(w.Warnings...)
		printDeployEnd(o, &w.Deploy)
		return nil
	case f.detached():
		return printDeployResult(o, w,
			"Deploy NUMBER of JOB is being rolled back: `perigee deploy show JOB NUMBER --watch` follows it.",
			"Deploy NUMBER of JOB is already being rolled back.")
	}
	o.warn(w.Warnings...)
	return awaitDeploy(ctx, o, c, &w.Deploy, f.timeout, api.DeployRolledBack, api.DeployCancelled)
}
