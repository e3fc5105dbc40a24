package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/confirm"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/fleet"
	"github.com/perigee-sched/perigee/cli/recall"
	"github.com/perigee-sched/perigee/config"
)

// deployFlags are the flags of `deploy`.
type deployFlags struct {
	file    fileFlags
	only    []string
	notes   noteFlags
	replace bool
	resume  bool
	yes     bool
	key     string
	wait    waitFlags
	// independent deploys each file on its own, instead of all as one group.
	independent bool
	// again lets independent deploy a spec that its job has had before.
	again bool
	// keepsOtherProjects is set by an import, whose user has not seen the names of the jobs.
	keepsOtherProjects bool
	unchecked          bool
	// fleet is the ID that the deploys of independent share.
	fleet string
}

// noteFlags are the notes that are stored with a deploy.
type noteFlags struct {
	message, author string
	links           []string
}

func (f *noteFlags) add(c *cobra.Command) {
	c.Flags().StringVarP(&f.message, "message", "m", "", "message, stored with the deploy")
	c.Flags().StringVar(&f.author, "author", "", "author of the deploy (default: you)")
	c.Flags().StringArrayVar(&f.links, "link", nil,
		"link to store with the deploy, as NAME=URL, such as commit=https://…; may be repeated")
}

func (f *noteFlags) notes() (api.DeployNotes, error) {
	links, err := parsePairs("--link", "NAME=URL", f.links)
	return api.DeployNotes{Author: f.author, Message: f.message, Links: links}, err
}

// waitFlags determine whether and how long a command waits for a deploy to end.
type waitFlags struct {
	wait, detach bool
	timeout      time.Duration
}

func (f *waitFlags) add(c *cobra.Command) {
	c.Flags().BoolVarP(&f.wait, "wait", "w", true, "wait until the deploy ends, and exit with its result")
	c.Flags().BoolVarP(&f.detach, "detach", "d", false, "do not wait")
	durationVar(c, &f.timeout, "timeout", 0, "stop waiting after this time; the deploy continues")
	c.MarkFlagsMutuallyExclusive("wait", "detach")
	c.MarkFlagsMutuallyExclusive("timeout", "detach")
}

func (f *waitFlags) detached() bool { return f.detach || !f.wait }

func deployCommand(a *app) *cobra.Command {
	var f deployFlags
	c := &cobra.Command{
		Use: "deploy FILE...", Aliases: []string{"apply"}, Short: "Deploy the jobs of files", Args: f.file.requireAny,
		Long: `Deploys the job of a file and shows the progress until the deploy ends. Several jobs or
files are deployed one after the other, in order. If one fails, those before it are
rolled back. Pools that the file declares are set with it. A directory stands for all job
files in it and below.

With --independent, each file is deployed on its own, several at a time, and there may be more
than 50 jobs. No file starts after a few have failed; run the command again to continue. A job
that somebody else deploys, rolls back or removes in the meantime keeps that change. So does
a job that somebody has changed since it got the same spec, unless you pass --again.

If only the number of instances differs, the service is scaled without a deploy. The command
still waits until the instances are ready and surplus ones no longer serve, and fails if they
crash-loop or miss update.deadline. So does repeating it, until they are ready.

A deploy of a paused job starts when you resume the job; this command does not wait for it.

Exit status: 0 succeeded, 10 failed, 11 rolled back, 12 cancelled, 13 superseded,
14 failed and paused (update.on_failure: pause), 124 still running after --timeout.
Ctrl-C stops watching, not the deploy.`,
		Example: `  perigee deploy checkout.yaml --stage prod --set githash=9f86d08 --message 'build 811'
  perigee deploy checkout.yaml --stage prod --set githash=9f86d08 --yes --timeout 30m --idempotency-key build-811
  perigee deploy workers/ --independent --stage prod --set githash=9f86d08
  perigee deploy workers/ --independent --stage prod --keep-variables
  perigee deploy checkout.yaml --stage prod --variables-from devel`,
		ValidArgsFunction: completeFiles,
		RunE: func(cmd *cobra.Command, args []string) error {
			return deployFiles(cmd.Context(), a, f.file.paths(args), f)
		},
	}
	f.file.add(c)
	f.file.recall.add(c)
	namesVar(c, &f.only, "only", "deploy only this job of the file, as NAME or team/stage/name; may be repeated")
	c.Flags().BoolVar(&f.independent, "independent", false,
		"deploy each file on its own, several at a time; a failure rolls back only its file")
	c.Flags().BoolVar(&f.again, "again", false,
		"with --independent: also deploy a spec that a job has had before, and replace the changes since then")
	f.addSubmitFlags(c)
	addUncheckedFlag(c, &f.unchecked)
	c.Flags().BoolVar(&f.resume, "resume", false,
		"resume a paused job with this deploy; if it fails, the job is paused again")
	return c
}

// addSubmitFlags adds the flags that an import with --deploy has too.
func (f *deployFlags) addSubmitFlags(c *cobra.Command) {
	f.notes.add(c)
	c.Flags().BoolVar(&f.replace, "replace", false, "replace a deploy that is in progress, instead of failing")
	confirm.AddFlag(c, &f.yes, "do not ask for confirmation before deploying to production")
	c.Flags().StringVar(&f.key, "idempotency-key", "",
		"execute this request only once, even if it is repeated with the same key")
	f.wait.add(c)
}

func deployFiles(ctx context.Context, a *app, paths []string, f deployFlags) error {
	if f.again && !f.independent {
		return exit.Usagef("--again is only for --independent: any other deploy replaces earlier changes anyway")
	}
	notes, err := f.notes.notes()
	if err != nil {
		return err
	}
	m, err := f.file.readSelection(ctx, a, paths, f.only)
	if err != nil {
		return err
	}
	jobs := m.Jobs
	if len(jobs) > 1 && f.resume {
		return exit.Usagef("--resume is for one job, and %s has %d: choose one with --only",
			strings.Join(paths, ", "), len(jobs))
	}
	c, err := a.client()
	if err != nil {
		return err
	}
	d := &submission{output: a.output, client: c, manifest: m, notes: notes, flags: f}
	if f.independent && len(jobs) > 0 {
		return deployFleet(ctx, a, d)
	}
	if len(jobs) > api.MaxGroup {
		return groupTooLarge("this deploy", len(jobs), "`perigee deploy --independent` deploys each file on its own")
	}
	return d.deployTogether(ctx, a)
}

func groupTooLarge(subject string, jobs int, advice string) error {
	return &exit.Error{Code: exit.Invalid,
		Err: fmt.Errorf("%s has %d jobs, and a group has at most %d jobs: %s", subject, jobs, api.MaxGroup, advice)}
}

// deployTogether deploys all jobs with one request.
func (d *submission) deployTogether(ctx context.Context, a *app) error {
	c, m, f, jobs := d.client, d.manifest, d.flags, d.manifest.Jobs
	warnOfUnstored(a.output, jobs)
	if err := f.checkKept(jobs); err != nil {
		return err
	}
	if err := a.readChecksums(ctx, jobs); err != nil {
		return err
	}
	if err := checkProjects(ctx, a.output, c, jobs, f.keepsOtherProjects); err != nil {
		return err
	}
	pools, err := planPools(ctx, c, m.Pools)
	if err != nil {
		return err
	}
	shown, err := d.confirm(ctx, a, pools, func() ([]*api.Plan, error) { return fetchPlans(ctx, c, m) })
	if err != nil {
		return err
	}
	if len(jobs) == 0 {
		if err := setPools(ctx, c, pools); err != nil {
			return err
		}
		printPoolSettings(a.output, pools)
		return a.show(api.Changed{Changed: slices.ContainsFunc(pools, poolChange.differs)}, nil)
	}
	ctx, cancel := await.WithTimeout(ctx, f.wait.timeout)
	defer cancel()
	d.pools = pools
	d.basedOn = revisionsOf(shown)
	f.file.recall.source.BaseOn(d.basedOn, jobs)
	if len(shown) == 0 {
		d.planWarnings, err = fetchPlanWarnings(ctx, c, m, f.wait.timeout/2)
		if err != nil {
			return err
		}
	}
	if len(jobs) > 1 {
		return d.deployGroup(ctx)
	}
	return d.deployJob(ctx)
}

// submission is a deploy of job files.
type submission struct {
	output   *output
	client   *client.Client
	manifest *config.Manifest
	pools    []poolChange
	notes    api.DeployNotes
	flags    deployFlags
	// basedOn has the revisions of the plans that the user has confirmed, by job.
	basedOn map[string]uint64
	// planWarnings are printed only once the deploy is accepted, so that they do not bury an error.
	planWarnings []jobText
}

func (d *submission) deployJob(ctx context.Context) error {
	o, c, f := d.output, d.client, d.flags
	r := f.jobRequest(d.manifest.Jobs[0], d.notes, d.basedOn)
	r.Pools = config.PoolRequests(d.manifest.Pools)
	w, err := c.StartDeploy(ctx, r, client.WriteOptions{IdempotencyKey: f.key})
	if err != nil {
		return explainDeployConflict(o, err, "--replace")
	}
	printPoolSettings(o, d.pools)
	w.Warnings = d.withPlanWarnings(w.Warnings)
	return followStarted(ctx, o, c, w, f.wait)
}

func (f *deployFlags) jobRequest(j config.Job, notes api.DeployNotes, basedOn map[string]uint64) *api.DeployRequest {
	r := &api.DeployRequest{Spec: &j.Spec, DeployNotes: notes, Replace: f.replace, Resume: f.resume,
		Unchecked: f.unchecked, Variables: recall.ToStore([]config.Job{j})[j.Spec.Job], Fleet: f.fleet}
	if revision, ok := basedOn[j.Spec.Job]; ok {
		r.BasedOn = &revision
	}
	return r
}

func (f *deployFlags) groupRequest(
	jobs []config.Job, notes api.DeployNotes, basedOn map[string]uint64,
) *api.DeployGroupRequest {
	return &api.DeployGroupRequest{
		Specs: specsOfJobs(jobs), DeployNotes: notes, Replace: f.replace, BasedOn: basedOn, Unchecked: f.unchecked,
		Variables: recall.ToStore(jobs), Fleet: f.fleet,
	}
}

// selectJobs selects jobs by name, or all if there are no names.
func selectJobs(jobs []config.Job, names []string) ([]config.Job, error) {
	if len(names) == 0 {
		return jobs, nil
	}
	var all []string
	picked := slices.DeleteFunc(slices.Clone(jobs), func(j config.Job) bool {
		all = append(all, j.Spec.Job)
		return !slices.ContainsFunc(names, func(name string) bool { return isNamed(j.Spec.Job, name) })
	})
	for _, name := range names {
		if !slices.ContainsFunc(picked, func(j config.Job) bool { return isNamed(j.Spec.Job, name) }) {
			return nil, exit.Usagef("--only %s: the file has no such job; it has %s", name, strings.Join(all, ", "))
		}
	}
	return picked, nil
}

// isNamed reports whether name is the full name of a job or its last part.
func isNamed(job, name string) bool { return job == name || strings.HasSuffix(job, "/"+name) }

// followStarted waits until the deploy that a write has started ends, unless the user does not want to wait.
func followStarted(ctx context.Context, o *output, c *client.Client, w *api.WrittenDeploy, f waitFlags) error {
	const paused = "Deploy NUMBER of JOB starts when the job is resumed: `perigee resume JOB`."
	const started = "Deploy NUMBER of JOB has started: `perigee deploy show JOB NUMBER --watch` follows it."
	finished := w.State.Over()
	switch {
	case w.Scaling != nil && (finished || fleet.IsRestart(w.Deploy)):
		return followScaling(ctx, o, c, w, f)
	case finished && !w.Changed && w.State != api.DeploySuperseded:
		return reportUnchanged(o, w)
	case awaitsResume(&w.Deploy):
		return printDeployResult(o, w, paused, paused)
	case !finished && f.detached():
		return printDeployResult(o, w, started, started)
	}
	o.warn(w.Warnings...)
	if !finished {
		return awaitDeploy(ctx, o, c, &w.Deploy, f.timeout, api.DeploySucceeded)
	}
	if err := o.show(w, nil); err != nil {
		return err
	}
	return reportDeployOutcome(ctx, o, c, &w.Deploy, false, api.DeploySucceeded)
}

// explainDeployConflict adds advice to an error about a conflicting deploy. remedy is the flag or command that ends
// that deploy.
func explainDeployConflict(o *output, err error, remedy string) error {
	var p *api.Problem
	if !errors.As(err, &p) || p.Deploy == nil {
		return err
	}
	d := p.Deploy
	problem := *p
	problem.Detail += fmt.Sprintf(
		"\ndeploy %d began %s ago%s; `perigee deploy show %s %d --watch` follows it, %s ends it",
		d.Number, o.ago(d.CreatedAt), prefixed(", ", authorAndMessage(d)), d.Job, d.Number, remedy)
	return &problem
}

// awaitDeploy watches a deploy until it ends. Ending in a state other than the wanted ones is an error.
func awaitDeploy(
	ctx context.Context, o *output, c *client.Client, d *api.Deploy, timeout time.Duration, wanted ...api.DeployState,
) error {
	if full, err := c.Deploy(ctx, d.Job, d.Number); err == nil {
		d = full // with the spec
	}
	w := newDeployWatch(o, c, d)
	end, err := w.run(ctx)
	if err != nil {
		w.print(w.log.waitLines())
		advice := fmt.Sprintf("`perigee deploy show %s %d --watch` follows it", d.Job, d.Number)
		if d.State != api.DeployRollingBack {
			advice += fmt.Sprintf(", `perigee cancel %s` ends it", d.Job)
		}
		return watchAbortedError(ctx, o, err, fmt.Sprintf("deploy %d of %s", d.Number, d.Job), advice, timeout)
	}
	if err := o.show(end, nil); err != nil {
		return err
	}
	return reportDeployOutcome(ctx, o, c, end, w.failureLogShown, wanted...)
}

// watchAbortedError reports that watching ended early, while the deploy or group continues.
func watchAbortedError(ctx context.Context, o *output, err error, subject, hint string, timeout time.Duration) error {
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return exit.Timeoutf("%s is still in progress after %s, and continues: %s", subject, timeout, hint)
	case errors.Is(ctx.Err(), context.Canceled):
		fmt.Fprintf(o.Err, "\n%s continues: %s\n", subject, hint)
		return context.Canceled
	}
	return err
}
