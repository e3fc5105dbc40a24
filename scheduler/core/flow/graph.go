package flow

import "github.com/perigee-sched/perigee/api"

// Graph has the tasks of a workflow and their dependencies. It never changes, so all runs of a deploy share one.
type Graph struct {
	Spec  *api.Spec
	Nodes []*Node // in topological order
	Edges int
	// NameBytes is the length of all task names together.
	NameBytes int

	byName map[string]*Node
	byJob  map[string][]*Node // tasks with run, by that job
}

// Node is a task in a Graph.
type Node struct {
	Index int // in Graph.Nodes
	Name  string
	Task  *api.WorkflowTask
	Needs []*Node // sorted by name
	Next  []*Node // the tasks that need it

	graph *Graph
	used  map[string]bool // names of its values that other tasks take
}

// NewGraph returns the graph of a valid workflow.
func NewGraph(spec *api.Spec) *Graph {
	g := &Graph{Spec: spec, byName: make(map[string]*Node, len(spec.Tasks)), byJob: map[string][]*Node{}}
	for i, name := range spec.TaskNames() {
		n := &Node{Index: i, Name: name, Task: spec.Tasks[name], graph: g}
		for _, need := range n.Task.AllNeeds() { // TaskNames leaves out a task if one of them is missing
			before := g.byName[need]
			n.Needs, before.Next = append(n.Needs, before), append(before.Next, n)
		}
		for _, in := range n.Task.Parameters {
			g.use(in.From)
		}
		if n.Task.Each != nil {
			g.use(n.Task.Each.From)
		}
		if job := n.Task.Run; job != "" {
			g.byJob[job] = append(g.byJob[job], n)
		}
		g.Nodes, g.byName[name] = append(g.Nodes, n), n
		g.Edges += len(n.Needs)
		g.NameBytes += len(name)
	}
	return g
}

// use records that a task takes the value at a source such as extract.files.
func (g *Graph) use(from string) {
	task, name := api.SplitSource(from)
	if n := g.byName[task]; n != nil {
		if n.used == nil {
			n.used = map[string]bool{}
		}
		n.used[name] = true
	}
}

// Node returns the task with a name, nil if there is none.
func (g *Graph) Node(name string) *Node { return g.byName[name] }

// Running returns the tasks that name a job in run.
func (g *Graph) Running(job string) []*Node { return g.byJob[job] }
