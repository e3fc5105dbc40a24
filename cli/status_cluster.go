package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli/layout"
	"github.com/perigee-sched/perigee/internal/english"
)

// showClusterStatus shows an overview of the cluster without a list of jobs.
func showClusterStatus(ctx context.Context, o *output, c *client.Client, by string) error {
	s, err := c.Summary(ctx, by)
	if err != nil {
		return err
	}
	var drains map[string]drainCounts
	if !o.isJSON() {
		if drains, err = drainsByPlace(ctx, c, s); err != nil {
			return err
		}
	}
	return o.show(s, func() { printSummary(o, s, drains) })
}

func printSummary(o *output, s *api.Summary, drains map[string]drainCounts) {
	// The tables are what --cluster asks for, and may be long. So the problems come last, where they stay in sight.
	problems, shown := newProblemList(s), new(shownErrors)
	layOutProblems := func() layout.Page { return o.layOut(problems.print) }
	problems.fit(o, layOutProblems)
	for _, i := range slices.Concat(problems.causes[:problems.shown]...) {
		shown.add(i.Cause.Message)
	}
	o.printWrapped(func(o *output) {
		printClusterTotals(o, s)
		printClusterTables(o, s, drains, shown)
	})
	o.printLines(layOutProblems().Lines)
}

func printClusterTotals(o *output, s *api.Summary) {
	if s.Note != "" {
		o.printf("%s; %s\n", english.Count(s.Agents.Total, "agent"), s.Note)
	} else {
		o.printf("%s: %s\n", formatAgentCounts(s.Agents), formatCapacity(s.Resources))
	}
	o.println(jobsByHealth(o, s.Health))
	if tasks := formatCounts(s.Tasks, false); tasks != "" {
		o.println("tasks: " + tasks)
	}
}

// printClusterTables leaves out the reasons of pending tasks that are among the errors shown.
func printClusterTables(o *output, s *api.Summary, drains map[string]drainCounts, shown *shownErrors) {
	printSection(o, s.Places, []string{strings.ToUpper(s.By), "AGENTS", "CPUS", "FREE", "MEMORY", "FREE", "DISK",
		"FREE", "NOTE"}, func(p api.Place) []string {
		total, free := p.Resources.Total, p.Resources.Free
		return []string{p.Value, fmt.Sprint(p.Agents.Total), formatNumber(total.CPUs), formatNumber(free.CPUs),
			formatSize(total.Memory), formatSize(free.Memory),
			formatSize(total.Disk), formatSize(free.Disk), placeNote(p, drains[p.Value])}
	})
	printSection(o, s.Teams, []string{"TEAM", "JOBS", "CPUS", "MEMORY", "DISK", "TASKS"}, func(t api.Team) []string {
		return []string{
			t.Team, fmt.Sprint(t.Jobs), formatNumber(t.Used.CPUs), formatSize(t.Used.Memory), formatSize(t.Used.Disk),
			formatCounts(t.Tasks, false),
		}
	})
	printSection(o, s.Deploys, []string{"JOB", "DEPLOY", "STATE", "BY", "BEGAN", "READY", "WAITING FOR"},
		func(d api.Deploy) []string {
			waits := ""
			if d.Rollout != nil && !shown.has(d.Rollout.Waits) {
				waits = d.Rollout.Waits
			}
			return []string{
				d.Job, fmt.Sprint(d.Number), o.deployState(&d), d.Author, o.ago(d.CreatedAt) + " ago",
				fmt.Sprintf("%d/%d", d.Updated, d.Instances), waits,
			}
		})
	if more := s.Deploying - len(s.Deploys); more > 0 && len(s.Deploys) > 0 {
		o.printf("and %d more\n", more)
	}
	for _, w := range s.Waiting {
		if shown.has(w.Summary) {
			continue
		}
		jobs := w.Job
		if w.Jobs > 1 {
			jobs += " and " + english.Count(w.Jobs-1, "other job")
		}
		o.printf("\n%s of %s %s pending: %s\n",
			english.Count(w.Tasks, "task"), jobs, english.Agree(w.Tasks, "is", "are"), w.Summary)
	}
}

func formatAgentCounts(n api.AgentCounts) string {
	text := english.Count(n.Total, "agent")
	if n.Inactive > 0 {
		text += fmt.Sprintf(", %d disconnected", n.Inactive)
	}
	if n.Barred > 0 {
		text += fmt.Sprintf(", %d unschedulable", n.Barred)
	}
	return text
}

func formatCapacity(c api.Capacity) string {
	return fmt.Sprintf("%s of %s cpus, %s of %s of memory and %s of %s of disk allocated",
		formatNumber(c.Used.CPUs), formatNumber(c.Total.CPUs), formatSize(c.Used.Memory), formatSize(c.Total.Memory),
		formatSize(c.Used.Disk), formatSize(c.Total.Disk))
}

// drainCounts counts the drained agents in a place.
type drainCounts struct{ total, empty, shared int }

// drainsByPlace returns the number of drained agents for each value of the summary's attribute.
func drainsByPlace(ctx context.Context, c *client.Client, s *api.Summary) (map[string]drainCounts, error) {
	if s.Agents.Barred == 0 || len(s.Places) == 0 {
		return nil, nil
	}
	agents, err := c.Agents(ctx)
	if err != nil {
		return nil, err
	}
	places := map[string]drainCounts{}
	for _, g := range agents {
		if h := g.Hold; h == nil || h.State == api.AgentFrozen || g.Gone {
			continue
		}
		value, _ := agentAttributes{&g}.Attribute(s.By)
		d := places[value]
		d.total++
		switch {
		case g.IsDrained() && g.Remains() != "":
			d.shared++
		case g.IsDrained():
			d.empty++
		}
		places[value] = d
	}
	return places, nil
}

// placeNote describes why agents in a rack get no new tasks, and how many of them are empty.
func placeNote(p api.Place, d drainCounts) string {
	var parts []string
	if h := p.Hold; h != nil {
		parts = append(parts, string(h.State)+" by "+h.By+prefixed(": ", h.Reason))
	} else if p.Agents.Barred > 0 {
		parts = append(parts, fmt.Sprintf("%d unschedulable", p.Agents.Barred))
	}
	if d.total > 0 {
		parts = append(parts, fmt.Sprintf("%d of %d drained agents empty", d.empty, d.total))
	}
	if d.shared > 0 {
		parts = append(parts, describeShared(d.shared))
	}
	return strings.Join(parts, "; ")
}
