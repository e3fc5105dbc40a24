package flow

import (
	"maps"
	"math/big"
	"slices"

	"github.com/perigee-sched/perigee/api"
)

// Graph has the tasks of a workflow and their dependencies. It never changes, so all runs of a deploy share one.
type Graph struct {
	Spec      *api.Spec
	Nodes     []*Node // in topological order
	Teardowns []*Node // likewise
	Edges     int
	// NameBytes is the length of all task names together.
	NameBytes int

	byName map[string]*Node
	byRank []*Node
	byJob  map[string][]*Node // tasks with run, by that job
}

// Node is a task in a Graph.
type Node struct {
	Index int    // in Graph.Nodes
	Rank  uint32 // position among the sorted names, by which records refer to it
	Name  string
	Task  *api.WorkflowTask
	Needs []*Node // its direct upstream tasks, sorted by name
	Next  []*Node // the tasks that need it

	Setups    []*Node // the tasks that it undoes
	Teardowns []*Node // the tasks that undo it

	graph    *Graph
	used     map[string]bool    // names of its values that other tasks read
	sources  map[*Node][]string // names of the values that it reads, by task
	upstream big.Int            // has the bit of each task that is upstream of it, at any distance
	covered  []*Node            // see findCovered
}

// NewGraph returns the graph of a valid workflow.
func NewGraph(spec *api.Spec) *Graph {
	g := &Graph{Spec: spec, byName: make(map[string]*Node, len(spec.Tasks)), byJob: map[string][]*Node{}}
	upstreams := spec.TaskUpstreams()
	for i, name := range spec.TaskNames() {
		n := &Node{Index: i, Name: name, Task: spec.Tasks[name], graph: g}
		for _, need := range upstreams[name] { // TaskNames leaves out a task if one of them is missing
			upstream := g.byName[need]
			n.Needs, upstream.Next = append(n.Needs, upstream), append(upstream.Next, n)
			n.upstream.Or(&n.upstream, &upstream.upstream).SetBit(&n.upstream, upstream.Index, 1)
		}
		for _, undone := range n.Task.Undoes {
			setup := g.byName[undone]
			n.Setups, setup.Teardowns = append(n.Setups, setup), append(setup.Teardowns, n)
		}
		if n.IsTeardown() {
			g.Teardowns = append(g.Teardowns, n)
		}
		for _, parameter := range slices.Sorted(maps.Keys(n.Task.Parameters)) {
			n.addSource(n.Task.Parameters[parameter].From)
		}
		if n.Task.Each != nil {
			n.addSource(n.Task.Each.From)
		}
		if job := n.Task.Run; job != "" {
			g.byJob[job] = append(g.byJob[job], n)
		}
		g.Nodes, g.byName[name] = append(g.Nodes, n), n
		g.Edges += len(n.Needs)
		g.NameBytes += len(name)
	}
	g.findCovered()
	for i, name := range slices.Sorted(maps.Keys(g.byName)) {
		n := g.byName[name]
		n.Rank, g.byRank = uint32(i), append(g.byRank, n)
	}
	return g
}

// addSource records that the task reads the value at a source such as extract.files.
func (n *Node) addSource(from string) {
	task, name := api.SplitSource(from)
	source := n.graph.byName[task]
	if source == nil {
		return
	}
	if source.used == nil {
		source.used = map[string]bool{}
	}
	if n.sources == nil {
		n.sources = map[*Node][]string{}
	}
	source.used[name], n.sources[source] = true, append(n.sources[source], name)
}

// IsHandler reports whether the task also runs after an upstream failure.
func (n *Node) IsHandler() bool { return n.Task.When == api.WhenFailed || n.Task.When == api.WhenEnded }

// HasTakenValues reports whether these values include all that other tasks take from the task.
func (n *Node) HasTakenValues(values Values) bool {
	for name := range n.used {
		if _, ok := values[name]; !ok {
			return false
		}
	}
	return true
}

// UsedValues returns the names of the task's values that matter to other tasks.
func (n *Node) UsedValues() []string { return append(slices.Sorted(maps.Keys(n.used)), skipValue) }

// Node returns the task with a name, nil if there is none.
func (g *Graph) Node(name string) *Node { return g.byName[name] }

// TasksThatRun returns the tasks that name a job in run.
func (g *Graph) TasksThatRun(job string) []*Node { return g.byJob[job] }

// ReadsValuesOf reports whether a parameter or the items of the task come from another one.
func (n *Node) ReadsValuesOf(source *Node) bool { return n.sources[source] != nil }

// IsDownstreamOf reports whether the task depends on another one, at any distance.
func (n *Node) IsDownstreamOf(other *Node) bool { return n.upstream.Bit(other.Index) == 1 }

// NodeSet is a set of the tasks of one graph. The zero value is empty.
type NodeSet struct{ bits big.Int }

// AddWithUpstream adds a task, and those that it depends on at any distance.
func (s *NodeSet) AddWithUpstream(n *Node) {
	s.bits.Or(&s.bits, &n.upstream).SetBit(&s.bits, n.Index, 1)
}

// Has reports whether the set contains a task.
func (s *NodeSet) Has(n *Node) bool { return s.bits.Bit(n.Index) == 1 }
