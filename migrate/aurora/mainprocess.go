package aurora

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// Thermos has no main process, and nothing in a task says which processes end. This file infers both, and adds a note
// wherever the evidence is weak.

// utilities are programs that are never a server.
var utilities = strings.Fields(": [ awk cat cd chmod chown cp curl cut date echo envsubst exit false find grep " +
	"gunzip gzip head hostname ln logger logrotate ls mkdir mv pip pip3 printf rm scp sed set tar tee test touch tr " +
	"true unzip virtualenv wget")

// endlessLoop matches the usual ways to loop forever.
var endlessLoop = lazyregexp.New(`\bwhile\s+(true|:)\s*[;\n]`)

// maxDelay is the longest sleep, in seconds, that counts as a delay instead of keeping the task alive.
const maxDelay = 59

// isBrief reports whether a command line is known to end by itself.
func isBrief(line string) bool {
	script, err := syntax.NewParser().Parse(strings.NewReader(template().ReplaceAllString(line, "x")), "")
	if err != nil {
		return false
	}
	brief := true
	syntax.Walk(script, func(n syntax.Node) bool {
		switch n := n.(type) {
		case *syntax.WhileClause, *syntax.CStyleLoop:
			brief = false
		case *syntax.CallExpr:
			brief = brief && (len(n.Args) == 0 || isUtility(n.Args))
		}
		return brief
	})
	return brief
}

func isUtility(words []*syntax.Word) bool {
	program := path.Base(words[0].Lit())
	if program == "sleep" && len(words) == 2 {
		delay, err := strconv.ParseFloat(words[1].Lit(), 64)
		return err == nil && delay <= maxDelay
	}
	return slices.Contains(utilities, program) || program == "hadoop" && len(words) > 1 && words[1].Lit() == "fs"
}

// mayLast reports whether the process may be the one that keeps the task alive.
func (n *node) mayLast() bool { return !n.Ephemeral && (n.Daemon || !n.brief) }

// servingPorts counts which of the health port and the primary port a process names.
func (t *translator) servingPorts(n *node) (count int) {
	for _, port := range []string{healthPort, t.primaryPort()} {
		isPort := func(name string) bool { return t.resolvePort(name) == t.resolvePort(port) }
		if slices.ContainsFunc(append([]*node{n}, n.then...),
			func(p *node) bool { return slices.ContainsFunc(portsIn(p.Command), isPort) }) {
			count++
		}
	}
	return count
}

// descendants returns the processes that wait for n, directly or not, in topological order.
func (n *node) descendants() (all []*node) {
	seen := map[*node]bool{n: true}
	var visit func(*node)
	visit = func(from *node) {
		for _, next := range from.after {
			if !seen[next] {
				seen[next] = true
				visit(next)
				all = append(all, next)
			}
		}
	}
	visit(n)
	slices.Reverse(all)
	return all
}

// foldSuccessors joins each process that may be a server with those that wait for it, and returns the remaining nodes.
// As a setup command, a server would keep the task from ever starting, whereas `server && next` is right whether or not
// the first process ends.
func (t *translator) foldSuccessors(nodes []*node) []*node {
	if t.Spec.Kind != api.KindService && t.ports[t.resolvePort(healthPort)] == "" {
		return nodes
	}
	for _, n := range nodes {
		rest := slices.DeleteFunc(n.descendants(), func(d *node) bool { return d.Ephemeral })
		if n.placed || n.brief || !n.isEssential() || len(rest) == 0 {
			continue
		}
		switch {
		case !slices.ContainsFunc(rest, (*node).mayLast):
			t.AddNote(migrate.Changed, "process "+n.Name, "may never end, so it is no setup command. Its successors "+
				"(%s) follow it in one command: they wait only for it, and share its logs and retries", namesOf(rest))
		case len(portsIn(n.Command)) > 0 && n.beginsChain():
			t.AddNote(migrate.Decide, "process "+n.Name, "names a port, so it may be the server. Its successors (%s) "+
				"follow it in one command, with its logs and retries: move it to setup if it ends", namesOf(rest))
		default:
			continue
		}
		n.absorb(rest)
	}
	return slices.DeleteFunc(nodes, func(n *node) bool { return n.placed })
}

// beginsChain reports whether the descendants run once each, one at a time, and wait for nothing else.
func (n *node) beginsChain() bool {
	return len(n.after) == 1 && !slices.ContainsFunc(n.descendants(), func(d *node) bool {
		return !d.isEssential() || len(d.before) > 1 || len(d.after) > 1
	})
}

// absorb makes descendants part of the process. Whatever else waited for them waits for the process.
func (n *node) absorb(descendants []*node) {
	for _, d := range descendants {
		d.placed = true
		n.then = append(append(n.then, d), d.then...)
		for _, previous := range d.before {
			previous.after = slices.DeleteFunc(previous.after, func(a *node) bool { return a == d })
		}
		for _, next := range d.after {
			if next.Ephemeral {
				next.before, n.after = append(next.before, n), append(n.after, next)
			}
		}
	}
}

func namesOf(nodes []*node) string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name
	}
	return strings.Join(names, ", ")
}

// isLast reports whether only ephemeral processes wait for this one.
func (n *node) isLast() bool {
	return !slices.ContainsFunc(n.after, func(next *node) bool { return !next.Ephemeral })
}

// chooseMain returns the main process, or nil if there are no processes.
func (t *translator) chooseMain(nodes []*node) *node {
	if len(nodes) == 0 {
		return nil
	}
	for _, isPreferred := range []func(*node) bool{
		func(n *node) bool { return !n.Ephemeral },
		(*node).isLast,
		func(n *node) bool { return !n.brief },
		func(n *node) bool { return n.mayLast() && t.servingPorts(n) > 0 },
		func(n *node) bool { return n.Daemon },
		func(n *node) bool { return t.servingPorts(n) > 1 },
		func(n *node) bool { return endlessLoop().MatchString(n.Command) },
		func(n *node) bool { return len(n.after) == 0 },
		func(n *node) bool { return len(portsIn(n.Command)) > 0 },
	} {
		if slices.ContainsFunc(nodes, isPreferred) {
			nodes = slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !isPreferred(n) })
		}
	}
	return nodes[len(nodes)-1]
}

// reportChoice adds notes on the processes that might have been the main one.
func (t *translator) reportChoice(main *node, nodes []*node) {
	hasPort := t.servingPorts(main) > 0
	for _, n := range nodes {
		switch {
		case n == main || n.Ephemeral:
		case n.Daemon && !main.Daemon:
			t.AddNote(migrate.Decide, "process "+n.Name, "is a daemon, which kept the task alive. Now it is a "+
				"sidecar that stops with the command, %s: swap them if that one ends", main.Name)
		case !n.isPrerequisite() && n.mayLast() && !hasPort && (main.Daemon || t.Spec.Kind == api.KindService):
			t.AddNote(migrate.Decide, "process "+n.Name,
				"is a sidecar, and %s is the command: swap them if that one ends first", main.Name)
		case !n.isPrerequisite():
			t.AddNote(migrate.Changed, "processes",
				"several ran side by side until the end: %s is the command, the others are sidecars", main.Name)
		case t.Spec.Kind != api.KindService || n.brief:
		case len(portsIn(n.Command)) > 0, !slices.Contains(n.descendants(), main),
			!main.Daemon && !hasPort && len(portsIn(main.Command)) == 0:
			t.AddNote(migrate.Decide, "process "+n.Name,
				"must end before the command, %s, starts: if it does not, make it the command or a sidecar", main.Name)
		}
	}
}
