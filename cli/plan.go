package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/cli/exit"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/filediff"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

func planCommand(a *app) *cobra.Command {
	var f fileFlags
	var names []string
	c := &cobra.Command{
		Use: "plan FILE...", Short: "Show what a deploy would change", Args: f.requireAny,
		Long: `Compares the jobs of a file with what is deployed: which fields differ, which instances
would restart and in which order, and whether the cluster has capacity for them now. It
changes nothing. A change that several jobs share is shown once. With --keep-variables or
--variables-from, it shows where the value of each variable came from.

Exit status: 0 if there is nothing to change, 7 if there is, 3 if the file is not valid.`,
		Example:           "  perigee plan checkout.yaml --stage prod --set githash=9f86d08",
		ValidArgsFunction: completeFiles,
		RunE: a.withClient(func(cmd *cobra.Command, c *client.Client, args []string) error {
			m, err := f.readSelection(cmd.Context(), a, f.paths(args), names)
			if err != nil {
				return err
			}
			if err := a.readChecksums(cmd.Context(), m.Jobs); err != nil {
				return err
			}
			pools, err := planPools(cmd.Context(), c, m.Pools)
			if err != nil {
				return err
			}
			plans, err := fetchPlans(cmd.Context(), c, m)
			if err != nil {
				return err
			}
			return showPlans(a.output, m.Jobs, plans, pools, f.recall.recalledText(a.output, m.Jobs))
		}),
	}
	f.add(c)
	f.recall.add(c)
	namesVar(c, &names, "only", "plan only this job of the file, as NAME or team/stage/name; may be repeated")
	return c
}

func fetchPlans(ctx context.Context, c *client.Client, m *config.Manifest) ([]*api.Plan, error) {
	jobs, pools := m.Jobs, config.PoolRequests(m.Pools)
	plans := make([]*api.Plan, len(jobs))
	if len(jobs) > api.MaxGroup {
		planner := newBatchPlanner(c, m)
		if err := planner.run(ctx); err != nil {
			return nil, err
		}
		for i, result := range planner.results {
			plans[i] = result.plan
		}
		return plans, nil
	}
	namesOthers := func(j config.Job) bool { return j.Spec.Kind == api.KindWorkflow || len(j.Spec.EndpointFiles()) > 0 }
	if len(jobs) > 1 && slices.ContainsFunc(jobs, namesOthers) {
		return planTogether(ctx, c, jobs, pools)
	}
	for i := range jobs {
		var err error
		if plans[i], err = c.PlanWithPools(ctx, &api.DeployRequest{Spec: &jobs[i].Spec}, pools); err != nil {
			return nil, err
		}
	}
	return plans, nil
}

// shownPlan is the output of `plan` for one job.
type shownPlan struct {
	*api.Plan
	Variables []config.Value `json:"variables,omitempty"`
}

// showPlans shows the plan of each job, in text after a preface. The returned error encodes whether there are changes.
func showPlans(o *output, jobs []config.Job, plans []*api.Plan, pools []poolChange, preface string) error {
	printPoolPlans(poolOutput(o), pools)
	shown := make([]shownPlan, len(plans))
	for i, p := range plans {
		shown[i] = shownPlan{p, maskedValues(&jobs[i])}
	}
	err := o.show(shown, func() { o.print(preface + plansText(o, plans)) })
	changesJobs := slices.ContainsFunc(plans, func(p *api.Plan) bool { return p.Action != api.PlanNone })
	if err == nil && (changesJobs || slices.ContainsFunc(pools, poolChange.differs)) {
		return &exit.Error{Code: exit.Changes, Err: errors.New("there is something to change"), Quiet: true}
	}
	return err
}

// effectText describes what a plan does to instances, and whether they fit.
func effectText(o *output, p *api.Plan) string {
	var b strings.Builder
	if n := p.Starts; n > 0 && p.Action != api.PlanCreate {
		fmt.Fprintf(&b, "  adds %s\n", english.Count(n, "instance"))
	}
	if p.Stops > 0 {
		fmt.Fprintf(&b, "  removes %s\n", english.Count(p.Stops, "instance"))
	}
	for _, image := range p.Copies {
		fmt.Fprintf(&b, "  copies %s to the mirror\n", image)
	}
	if p.Before != "" {
		fmt.Fprintf(&b, "  %s\n", p.Before)
	}
	writeBatches(o, &b, p)
	if p.Fit.Summary != "" && p.Action != api.PlanNone {
		color := green
		if !p.Fit.Fits {
			color = red
		}
		fmt.Fprintf(&b, "  %s\n", o.paint(color, p.Fit.Summary))
	}
	if !p.Fit.Fits {
		for _, r := range p.Fit.Refused {
			fmt.Fprintf(&b, "    %s: %s (%d of %s)\n",
				r.Filter, r.Detail, r.Agents, english.Count(p.Fit.Agents, "agent"))
		}
	}
	for _, line := range slices.Concat(p.Containers, p.Volumes) {
		fmt.Fprintf(&b, "  %s\n", line)
	}
	if p.Memory != nil {
		fmt.Fprintf(&b, "  %s\n", describeRunMemory(p.Memory))
	}
	return b.String()
}

// describeRunMemory describes how much memory a run would get now.
func describeRunMemory(m *api.PlanMemory) string {
	first := fmt.Sprintf("memory: %s", m.First)
	if m.Known == 0 {
		return first + " for the first run, then based on the usage of earlier runs"
	}
	known := m.Least.String()
	if m.Most != m.Least {
		known += " to " + m.Most.String()
	}
	if len(m.By) == 0 {
		return "memory: " + known + ", based on the usage of earlier runs"
	}
	return fmt.Sprintf("memory: %s, based on earlier runs with the same %s (%d known); %s for others",
		known, strings.Join(m.By, " and "), m.Known, m.First)
}

// planSummary summarizes a plan.
func planSummary(o *output, p *api.Plan) string {
	baseline := ""
	if p.From != 0 {
		baseline = fmt.Sprintf(" from deploy %d", p.From)
	}
	restarts := 0
	for _, batch := range p.Restarts {
		restarts += len(batch.Instances)
	}
	switch p.Action {
	case api.PlanNone:
		return "nothing to change" + baseline
	case api.PlanCreate:
		if p.Starts == 0 {
			return o.paint(green, "is new")
		}
		return o.paint(green, "is new") + ", with " + english.Count(p.Starts, "instance")
	case api.PlanScale:
		return o.paint(yellow, "changes the number of instances") + baseline + "; nothing restarts"
	case api.PlanInPlace:
		return o.paint(yellow, english.Count(len(p.Changes), "change")) + baseline + "; nothing restarts"
	}
	return o.paint(yellow, english.Count(len(p.Changes), "change")) + baseline + fmt.Sprintf("; %s %s",
		english.Count(restarts, "instance"), english.Verb(restarts, "restart"))
}

// changesText returns a table of the changed fields, followed by a diff of each changed file.
func changesText(o *output, changes []api.SpecChange) string {
	var diffs strings.Builder
	t := o.table()
	for _, c := range changes {
		row, lines := changeRow(o, c), filediff.Of(c)
		if lines == nil {
			t.Add(row...)
			continue
		}
		fmt.Fprintf(&diffs, "%s  %s\n", row[0], row[1])
		for _, line := range lines {
			color := dim
			if line.IsAdded() {
				color = green
			} else if line.IsRemoved() {
				color = red
			}
			fmt.Fprintf(&diffs, "       %s\n", o.paint(color, string(line)))
		}
		if c.Hidden {
			diffs.WriteString("       (secrets are hidden, and may have changed too)\n")
		}
	}
	return t.String() + diffs.String()
}

// changeRow returns a table row for a field, with its old and new values.
func changeRow(o *output, c api.SpecChange) []string {
	sign, change := o.paint(yellow, "~"), o.paint(red, formatValue(c.Old))+" → "+o.paint(green, formatValue(c.New))
	switch {
	case c.Old == nil:
		sign, change = o.paint(green, "+"), o.paint(green, formatValue(c.New))
	case c.New == nil:
		sign, change = o.paint(red, "-"), o.paint(red, formatValue(c.Old))
	}
	if c.Old != nil && c.New != nil && formatValue(c.Old) == formatValue(c.New) {
		change = formatValue(c.New) + o.paint(dim, "  (the secret changes)")
	}
	if c.Default {
		change += o.paint(dim, "  (default)")
	} else if !c.Restart {
		change += o.paint(dim, "  (no restart)")
	}
	return []string{"  " + sign, plain.Line(c.Field), change}
}

// digestPattern matches the digest of an image, in groups for the part to show and the rest.
var digestPattern = lazyregexp.New(`(@sha256:[0-9a-f]{12})[0-9a-f]{52}\b`)

// formatValue formats a spec value on one line: strings as they are, but with short digests, and everything else as
// JSON.
func formatValue(v any) string {
	if s, ok := v.(string); ok && s != "" {
		return digestPattern().ReplaceAllString(plain.Line(s), "$1…")
	}
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false) // commands often contain <, > and &
	if err := e.Encode(v); err != nil {
		return fmt.Sprint(v)
	}
	return strings.TrimSpace(text.String())
}

// maxBatchesShown is the maximum number of batches to list. If there are more, only the first ones and the
// last are shown.
const maxBatchesShown = 6

func writeBatches(o *output, b *strings.Builder, p *api.Plan) {
	if len(p.Restarts) == 0 {
		return
	}
	fmt.Fprintf(b, "  in %s:\n", english.Count(len(p.Restarts), "step"))
	for i, batch := range p.Restarts {
		if skipped := len(p.Restarts) - maxBatchesShown; skipped > 1 && i >= maxBatchesShown-1 &&
			i < len(p.Restarts)-1 {
			if i == maxBatchesShown-1 {
				fmt.Fprintf(b, "    %s\n", o.paint(dim, fmt.Sprintf("… %d more", skipped)))
			}
			continue
		}
		name := batch.Step
		if name == "" {
			name = fmt.Sprintf("batch %d", i+1)
		}
		fmt.Fprintf(b, "    %s: %s%s", name, formatInstances(batch.Instances), prefixed(", bakes for ", batch.Bake))
		if batch.Manual {
			b.WriteString(", waits for promotion")
		}
		b.WriteByte('\n')
	}
}
