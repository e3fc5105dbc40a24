package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/await"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/cli/jobpattern"
	"github.com/perigee-sched/perigee/cli/paging"
	"github.com/perigee-sched/perigee/internal/english"
)

func deployNoun(a *app) *cobra.Command {
	c := alsoVerb(deployCommand(a))
	c.AddCommand(deployShowCommand(a), deployListCommand(a))
	return c
}

func deployShowCommand(a *app) *cobra.Command {
	var watching bool
	var timeout time.Duration
	c := &cobra.Command{
		Use: "show JOB [NUMBER]", Short: "Show or watch a deploy, by default the latest", Args: cobra.RangeArgs(1, 2),
		Long: "Shows a deploy with its instances, by default the latest. --watch follows it until it ends,\n" +
			"with the exit status of `perigee deploy`.",
		Example:           "  perigee deploy show web/prod/checkout 12 --watch",
		ValidArgsFunction: completeDeploys(a),
		RunE: a.withJob(func(cmd *cobra.Command, c *client.Client, args []string) error {
			number, err := deployNumber(args[1:])
			if err == nil && number == 0 {
				number, err = latestDeployNumber(cmd.Context(), c, args[0])
			}
			if err != nil {
				return err
			}
			if watching {
				return watchDeploy(cmd.Context(), a.output, c, args[0], number, timeout)
			}
			d, err := c.Deploy(cmd.Context(), args[0], number)
			if err != nil {
				return err
			}
			return a.show(d, func() { printDeploy(a.output, d, deployFailureLog(cmd.Context(), c, d)) })
		}),
	}
	c.Flags().BoolVarP(&watching, "watch", "w", false, "follow the deploy until it ends")
	durationVar(c, &timeout, "timeout", 0, "stop watching after this time")
	return c
}

func latestDeployNumber(ctx context.Context, c *client.Client, job string) (uint32, error) {
	page, err := c.Deploys(ctx, job, 1, "")
	switch {
	case err != nil:
		return 0, err
	case len(page.Items) == 0:
		return 0, exit.NotFoundf("%s has no deploys", job)
	}
	return page.Items[0].Number, nil
}

func deployListCommand(a *app) *cobra.Command {
	var limit int
	c := &cobra.Command{
		Use: "list JOB...", Short: "List a job's deploys, newest first", Args: cobra.MinimumNArgs(1),
		Long: "Lists deploys, newest first. Several names, or patterns such as 'web/prod/*', " +
			"select several jobs.",
		ValidArgsFunction: completeJobs(a),
		RunE: a.withJobs(func(cmd *cobra.Command, c *client.Client, args []string) error {
			deploys, err := fetchDeploysOf(cmd.Context(), c, args, limit)
			if err != nil {
				return err
			}
			return listDeploys(a.output, deploys, jobpattern.SelectsSeveral(args))
		}),
	}
	addLimitFlag(c, &limit)
	c.Flags().BoolVar(&a.wide, "wide", false, "also list specs, fleets, links and reasons")
	return c
}

// fetchDeploysOf is fetchDeploys for the jobs that some names and patterns select.
func fetchDeploysOf(ctx context.Context, c *client.Client, args []string, n int) (paging.List[api.Deploy], error) {
	if !jobpattern.SelectsSeveral(args) {
		return fetchDeploys(ctx, c, args[0], n)
	}
	l, err := readNewest(ctx, c, args, n, func(d *api.Deploy) time.Time { return d.CreatedAt },
		func(ctx context.Context, j *api.Job) (paging.List[api.Deploy], error) {
			return fetchDeploys(ctx, c, j.Job, n)
		})
	if l.Advice != paging.RaiseLimit {
		l.Advice = "`perigee history deploy list -n -1` lists all that have ended"
	}
	return l, err
}

// fetchDeploys returns the newest n deploys of a job that the live state has. Their numbers tell how many are left out.
func fetchDeploys(ctx context.Context, c *client.Client, job string, n int) (paging.List[api.Deploy], error) {
	hasHistory := false
	l, err := paging.First(n, func(limit int, cursor string) (*api.Page[api.Deploy], error) {
		page, err := c.Deploys(ctx, job, limit, cursor)
		hasHistory = err == nil && page.Older != ""
		return page, err
	})
	if err != nil || len(l.Items) == 0 || l.HasMore {
		return l, err
	}
	expired := int(l.Items[0].Number) - len(l.Items) - l.Omitted
	switch {
	case expired > 0 && hasHistory:
		l.Omitted += expired
		l.Advice = fmt.Sprintf("`perigee history deploy list --job %s -n -1` lists all that have ended", job)
	case expired > 0:
		l.Missing = append(l.Missing, english.Plural(expired, "earlier deploy is", "earlier deploys are")+
			" no longer kept, since the cluster has no history")
	}
	return l, nil
}

func listDeploys(o *output, deploys paging.List[api.Deploy], withJobs bool) error {
	header := []string{"DEPLOY", "STATE", "KIND", "BY", "BEGAN", "TOOK"}
	if withJobs {
		header = slices.Insert(header, 0, "JOB")
	}
	if o.wide {
		header = append(header, "SPEC", "GROUP", "FLEET", "LINKS", "MESSAGE", "REASON")
	} else {
		header = append(header, "MESSAGE")
	}
	return listPart(o, deploys, "No deploys.", header, func(d api.Deploy) []string {
		row := []string{fmt.Sprint(d.Number), o.deployState(&d), deployKind(&d), d.Author,
			o.ago(d.CreatedAt) + " ago",
			o.elapsed(&d.CreatedAt, d.EndedAt)}
		if withJobs {
			row = slices.Insert(row, 0, d.Job)
		}
		if o.wide {
			digest := d.Digest[:min(12, len(d.Digest))]
			return append(row, digest, d.Group, d.Fleet, formatPairs(d.Links), d.Message, d.Reason)
		}
		return append(row, joinNonEmpty("; ", d.Message, d.Reason))
	})
}

// deployNumber parses an optional deploy number. It returns 0 if there is none.
func deployNumber(args []string) (uint32, error) {
	if len(args) == 0 {
		return 0, nil
	}
	n, err := strconv.ParseUint(strings.TrimPrefix(args[0], "#"), 10, 32)
	if err != nil || n == 0 {
		return 0, exit.Usagef("%q is not a deploy number: `perigee deploy list JOB` lists them", args[0])
	}
	return uint32(n), nil
}

func watchDeploy(
	ctx context.Context, o *output, c *client.Client, job string, number uint32, timeout time.Duration,
) error {
	ctx, cancel := await.WithTimeout(ctx, timeout)
	defer cancel()
	d, err := c.Deploy(ctx, job, number)
	if err != nil {
		return err
	}
	return awaitDeploy(ctx, o, c, d, timeout, api.DeploySucceeded)
}

// decisionStates has the state of a deploy that waits for a person, by the action that continues it.
var decisionStates = map[string]string{
	"promote-deploy": "waiting for promotion", "pulse-deploy": "waiting for a pulse", "resume-deploy": "paused",
}

// deployState returns the state of a deploy in its color, or what it waits for if somebody has to act.
func (o *output) deployState(d *api.Deploy) string {
	switch r := d.Rollout; {
	case r != nil && r.Decision != nil:
		return o.paint(yellow, cmp.Or(decisionStates[r.Decision.Action], "waiting for a person"))
	case r != nil && isHeldByJob(r):
		return o.paint(yellow, "paused with its job")
	}
	return o.state(string(d.State))
}

// deployWaitNote says what a deploy waits for and how to continue it, or returns "". d may be nil.
func deployWaitNote(d *api.Deploy) string {
	if d == nil || d.Rollout == nil || d.Rollout.Decision == nil {
		return ""
	}
	return fmt.Sprintf("%s: `%s`", d.Rollout.Decision.Message, d.Rollout.Decision.Command)
}

func deployKind(d *api.Deploy) string {
	switch d.Kind {
	case api.DeployOfRollback:
		return fmt.Sprintf("rollback to %d", d.Of)
	case api.DeployInPlace:
		return "in place"
	default:
		return string(d.Kind)
	}
}

// printDeploySummary prints the outcome of a deploy, or how long it has been in progress, in a line or two.
func printDeploySummary(o *output, d *api.Deploy, withJob bool) {
	line := fmt.Sprintf("deploy %d%s %s", d.Number, kindSuffix(d), o.deployState(d))
	if awaitsResume(d) {
		line = fmt.Sprintf("deploy %d%s is %s, since %s", d.Number, kindSuffix(d), o.paint(yellow, d.Reason),
			o.ago(d.CreatedAt))
	}
	if withJob {
		line = o.paint(bold, d.Job) + "  " + line
	}
	switch {
	case awaitsResume(d):
	case d.EndedAt == nil:
		line += fmt.Sprintf(", %d of %d instances ready on it, began %s ago",
			d.Updated, d.Instances, o.ago(d.CreatedAt))
	default:
		line += fmt.Sprintf(" %s ago", o.since(d.EndedAt))
	}
	o.println(line + prefixed(", ", authorAndMessage(d)))
	if d.Reason != "" && !awaitsResume(d) {
		o.println("  " + d.Reason)
	}
	if d.HealthSkipped {
		o.println("  health checks were skipped during this deploy")
	}
}

// printDeploy prints the details of a deploy, with its instances and the output of the task that has failed.
func printDeploy(o *output, d *api.Deploy, failureLog []string) {
	printDeploySummary(o, d, true)
	facts := o.table()
	facts.addField("  from", formatNonZero(d.From))
	if d.Spec != nil {
		facts.addField("  image", d.Spec.Image)
	}
	for _, process := range slices.Sorted(maps.Keys(d.Mirrors)) {
		facts.addField("  mirror", d.Mirrors[process]+" for "+process)
	}
	facts.addField("  spec", d.Digest)
	facts.addField("  group", d.Group)
	facts.addField("  fleet", d.Fleet)
	addVariableFields(facts, "  variable", d)
	if d.Instances > 0 {
		facts.addField("  ready", fmt.Sprintf("%d of %d instances", d.Updated, d.Instances))
	}
	for _, s := range d.Signatures {
		facts.addField("  signed", formatSignature(s))
	}
	for _, name := range slices.Sorted(maps.Keys(d.Secrets)) {
		facts.addField("  secret", fmt.Sprintf("%s, version %d", name, d.Secrets[name]))
	}
	facts.addField("  began", o.clock(d.CreatedAt))
	facts.addField("  ended", o.optionalClock(d.EndedAt))
	facts.addField("  took", o.elapsed(&d.CreatedAt, d.EndedAt))
	for _, name := range slices.Sorted(maps.Keys(d.Links)) {
		facts.addField("  "+name, d.Links[name])
	}
	if b := d.Before; b != nil {
		facts.addField("  before", b.Job+prefixed("/", b.Run)+" "+o.state(b.State))
	}
	facts.print()
	o.printLines(failureLog)
	if d.Rollout == nil {
		return
	}
	v := &rolloutView{output: o, deploy: d, spec: d.Spec}
	for _, line := range slices.Concat([]string{""}, v.stepLines(), v.footer(o.width())) {
		o.println(line)
	}
	if len(d.Rollout.Progress) == 0 {
		return
	}
	o.println()
	printList(o, d.Rollout.Progress, "", []string{"INSTANCE", "STATE", "TASK", "DEPLOY", "READY", "HOST", "FAILURES",
		"NOTE"}, func(p api.InstanceProgress) []string {
		return []string{fmt.Sprint(p.Instance), o.state(instanceState(d, p)), p.Task, formatNonZero(p.Deploy),
			o.state(yesOrNo(p.Ready)), p.Host,
			fmt.Sprint(p.Failures), joinNonEmpty("; ", prefixed("replacing ", p.Old), p.Message)}
	})
}

// addVariableFields adds a field for each stored variable of a deploy.
func addVariableFields(facts *table, label string, d *api.Deploy) {
	variables := d.ShownVariables()
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		facts.addField(label, name+" = "+formatValue(variables[name]))
	}
}

// formatSignature describes who signed an image or an artifact, and for which commit.
func formatSignature(s api.Signature) string {
	text := s.Of + " by " + s.Key
	if s.Commit != "" {
		return text + ", commit " + s.Commit
	}
	return text + prefixed(", ", s.Note)
}

// printLatestDeploy prints d, the latest deploy of a job. current is the same deploy with its spec while it is in
// progress, or else nil.
func printLatestDeploy(o *output, j *api.Job, d, current *api.Deploy) {
	if d == nil {
		return
	}
	printDeploySummary(o, d, false)
	if current != nil && current.Rollout != nil {
		v := &rolloutView{output: o, deploy: current, spec: current.Spec}
		for _, line := range append(v.stepLines(), v.footer(o.width()-2)...) {
			o.println("  " + line)
		}
	}
	if j.Deploy != d.Number && d.State != api.DeployRollingBack && d.State != api.DeployRolledBack &&
		d.State != api.DeployCancelled && (d.Before == nil || d.Before.State == "succeeded") {
		exception := ""
		if j.Spec != nil && j.Spec.IsStateful() {
			exception = ", but volumes that a later deploy has opened stay on that"
		}
		o.printf("  the job has the spec of deploy %d%s\n", j.Deploy, exception)
	}
}

// printTimedChanges prints the changes that will be reverted, and when.
func printTimedChanges(o *output, j *api.Job) {
	for _, t := range j.Timed {
		o.printf("%s for %s more%s\n", map[api.TimedKind]string{api.TimedScale: "scaled", api.TimedPause: "paused",
			api.TimedSkipHealth: "health checks ignored"}[t.Action], preciseDuration(t.Until.Sub(o.now())),
			prefixed(", then: ", t.Revert)+prefixed("; by ", t.By))
	}
}
