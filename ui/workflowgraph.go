package ui

import (
	"cmp"
	"fmt"
	"html/template"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/ui/graph"
)

// maxBoxes limits the boxes in a graph, and maxBoxesPerColumn those in one column. Larger graphs are folded.
const maxBoxes, maxBoxesPerColumn = 100, 15

// maxNameLen is how many characters of a name fit into a box.
const maxNameLen = 24

// box is a node in the graph of a run: a workflow task, or a group of similar ones.
type box struct {
	name, detail, state, path string
	title                     string
	critical                  bool
	dialog                    bool // path opens in a dialog
}

// Graph draws the tasks of a run and their dependencies.
func (p *workflowRunPage) Graph() template.HTML {
	critical := map[string]bool{}
	for _, r := range p.Time.Critical {
		critical[r.Name] = true
	}
	return taskGraph(p.Tasks, func(group []int) box { return p.box(group, critical) })
}

// definitionGraph draws the tasks of a workflow without states.
func definitionGraph(workflow *api.Spec) template.HTML {
	var tasks []api.TaskProgress
	upstreams := workflow.TaskUpstreams()
	for _, name := range workflow.TaskNames() {
		tasks = append(tasks, api.TaskProgress{Name: name, Needs: upstreams[name]})
	}
	return taskGraph(tasks, func(group []int) box {
		b := box{name: groupName(tasks, group)}
		if len(group) == 1 {
			b.detail = describeDefinition(workflow.Tasks[b.name])
		}
		b.title = strings.TrimSuffix(b.name+": "+b.detail, ": ")
		return b
	})
}

func describeDefinition(t *api.WorkflowTask) string {
	var traits []string
	if t.Each != nil {
		traits = append(traits, "mapped")
	}
	if t.When != "" && t.When != api.WhenSucceeded {
		traits = append(traits, "when "+string(t.When))
	}
	if t.IsTeardown() {
		traits = append(traits, "undoes "+strings.Join(t.Undoes, " "))
	}
	if t.Pool != "" {
		traits = append(traits, "pool "+t.Pool)
	}
	if t.Run != "" {
		traits = append(traits, "runs "+t.Run)
	}
	return strings.Join(traits, ", ")
}

// taskGraph folds tasks, which are in dependency order, into groups, and draws a box for each.
func taskGraph(tasks []api.TaskProgress, boxOf func(group []int) box) template.HTML {
	index, needs, states := map[string]int{}, make([][]int, len(tasks)), make([]string, len(tasks))
	for i, t := range tasks {
		index[t.Name], states[i] = i, t.State
		for _, n := range t.Needs {
			needs[i] = append(needs[i], index[n])
		}
	}
	groups := graph.Fold(needs, states, maxBoxes, maxBoxesPerColumn)
	boxes := make([]box, len(groups))
	for i, group := range groups {
		boxes[i] = boxOf(group)
	}
	return drawGraph(graph.GroupNeeds(needs, groups), boxes)
}

// groupName returns the name of a single task, or the common prefix and the number of several.
func groupName(tasks []api.TaskProgress, group []int) string {
	name := tasks[group[0]].Name
	if len(group) == 1 {
		return name
	}
	for _, i := range group {
		name = name[:commonPrefixLen(name, tasks[i].Name)]
	}
	return fmt.Sprintf("%s… (%d)", name, len(group))
}

// taskTitle describes a task in one line, with its first failed items.
func taskTitle(t *api.TaskProgress) string {
	var labels []string
	for _, item := range t.FailedItems {
		labels = append(labels, api.ItemLabel(t.Name, item.Name))
	}
	detail := firstLine(t.Reason)
	if t.Items != nil && len(labels) > 0 {
		detail = fmt.Sprintf("%d of %d failed: %s", t.Items.Failed, t.Items.Total, strings.Join(labels, ", "))
	}
	return strings.TrimSuffix(t.Name+": "+stateLabel(t.State)+", "+detail, ", ")
}

// box returns the box of a task, or of several.
func (p *workflowRunPage) box(group []int, critical map[string]bool) box {
	first := p.Tasks[group[0]]
	if len(group) == 1 {
		return box{name: first.Name, detail: taskSummary(&first), state: first.State,
			path:     p.Path + pathOf("tasks", first.Name),
			critical: critical[first.Name], title: taskTitle(&first), dialog: true}
	}
	b := box{name: groupName(p.Tasks, group), state: first.State, path: p.Path + "?state=" + first.State + "#tasks"}
	counts := map[string]int{}
	for _, i := range group {
		t := &p.Tasks[i]
		counts[t.State]++
		b.critical = b.critical || critical[t.Name]
		if urgency(t.State) < urgency(b.state) {
			b.state = t.State
		}
	}
	if len(counts) > 1 {
		b.path = p.Path + "#tasks"
	}
	var parts []string
	for _, state := range taskStates {
		if n := counts[state]; n > 0 {
			parts = append(parts, fmt.Sprint(n, " ", stateLabel(state)))
		}
	}
	b.detail, b.title = parts[0], b.name+": "+strings.Join(parts, ", ")
	return b
}

// commonPrefixLen returns the length of the common prefix of two names.
func commonPrefixLen(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// taskSummary returns the detail line of a workflow task's box, such as its item counts, duration or wait reason.
func taskSummary(t *api.TaskProgress) string {
	duration := elapsed(t.StartedAt, t.EndedAt)
	switch i := t.Items; {
	case i != nil && (t.State == "running" || t.State == "failed"):
		if len(t.FailedItems) > 0 {
			label := api.ItemLabel("", t.FailedItems[0].Name)
			if i.Failed > 1 {
				label += fmt.Sprint(" +", i.Failed-1)
			}
			return label + " failed"
		}
		if i.Failed > 0 {
			return fmt.Sprintf("%d of %d failed", i.Failed, i.Total)
		}
		return fmt.Sprintf("%d of %d done", i.Succeeded, i.Total)
	case t.MarkedBy != "":
		return "marked by " + t.MarkedBy
	case t.Earlier != "":
		return "from an earlier run"
	case t.State == "failed" && duration != "":
		return "failed after " + duration
	case duration != "":
		return duration
	case t.State == "running" && t.StartedAt == nil:
		return "waits for an agent"
	case t.State == "waiting" && t.ReadyAt != nil:
		return cmp.Or(t.Reason, "waits for its turn")
	}
	return stateLabel(t.State)
}
