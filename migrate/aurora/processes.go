package aurora

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// node is a process in the graph of a task's ordering constraints.
type node struct {
	process
	before, after []*node // predecessors and successors; final and other processes are never linked
	then          []*node // successors that run in the same command
	brief         bool    // see isBrief
	placed        bool
}

// isEssential reports whether the task waits for the process to end.
func (n *node) isEssential() bool { return !n.Daemon && !n.Ephemeral }

// isPrerequisite reports whether other processes wait for this one to end.
func (n *node) isPrerequisite() bool { return n.isEssential() && len(n.after) > 0 }

// setProcesses makes one process of the task its command, and converts the others to setup commands, artifacts,
// sidecars and hooks.
func (t *translator) setProcesses(k task) {
	nodes, finals := t.buildGraph(k)
	profile := slices.ContainsFunc(nodes, func(n *node) bool { return strings.Contains(n.Command, profileFile) })
	nodes = t.foldSuccessors(t.extractDownloads(nodes))
	main := t.chooseMain(nodes)
	if main == nil {
		t.AddNote(migrate.Missing, "command", "the task has no process to run: write the command, or remove the file")
		return
	}
	t.reportChoice(main, nodes)
	line := func(n *node) string { return t.commandOf(n, profile) }
	if profile {
		t.AddNote(migrate.Changed, profileFile,
			"commands read it themselves; variables that are always the same can move to env")
	}
	s, taken := t.Spec, map[string]bool{api.MainProcess: true, api.LogStdout: true, api.LogStderr: true}
	for _, n := range t.sortNodes(nodes, main) {
		if n.isPrerequisite() && len(s.Sidecars) == 0 && n.Failures.or(1) == 1 {
			s.Setup = append(s.Setup, line(n))
		} else {
			s.Sidecars = append(s.Sidecars, n.toSidecar(processName(n.Name, taken), line(n)))
		}
	}
	s.Command = line(main)
	for _, n := range t.sortNodes(finals, nil) {
		s.After = append(s.After, api.Hook{
			Name:    processName(n.Name, taken),
			Command: line(n),
			Timeout: seconds(k.Finalization.or(30)),
			Retries: n.retries(),
		})
	}
	t.setFailurePolicy(main, k)
}

// commandOf returns the command of a process and the successors that it absorbed, each in a subshell.
func (t *translator) commandOf(n *node, profile bool) string {
	var commands []string
	for _, p := range append([]*node{n}, n.then...) {
		text := t.translateCommand(p.Command)
		if profile && !strings.Contains(p.Command, profileFile) {
			text = "test ! -e " + profileFile + " || . ./" + profileFile + "\n" + text
		}
		commands = append(commands, text)
	}
	if len(commands) == 1 {
		return commands[0]
	}
	// Not &&, which would disable `set -e` in the subshells.
	return "(\n" + strings.Join(commands, "\n)\nstatus=$?; [ $status = 0 ] || exit $status\n(\n") + "\n)"
}

// profileFile is sourced by each process of Thermos.
const profileFile = ".thermos_profile"

// buildGraph links the processes by their ordering constraints. It returns final processes separately.
func (t *translator) buildGraph(k task) (nodes, finals []*node) {
	byName := map[string]*node{}
	for _, p := range k.Processes {
		n := &node{process: p, brief: isBrief(p.Command)}
		byName[n.Name] = n
		if n.Final {
			finals = append(finals, n)
		} else {
			nodes = append(nodes, n)
		}
	}
	for _, o := range k.Order {
		for i := 1; i < len(o.Order); i++ {
			first, second := byName[o.Order[i-1]], byName[o.Order[i]]
			if first == nil || second == nil || first.Final != second.Final || slices.Contains(second.before, first) {
				continue // final processes always come last
			}
			if !first.Daemon {
				second.before, first.after = append(second.before, first), append(first.after, second)
			}
			if !first.isEssential() {
				t.AddNote(migrate.Decide, "order", "%[1]s started after %[2]s had ended. "+
					"Nothing can wait for the end of %[2]s here, so both start together", second.Name, first.Name)
			}
		}
	}
	return nodes, finals
}

// sortNodes returns all processes except main in topological order, beginning with those that can run alongside the
// others.
func (t *translator) sortNodes(nodes []*node, main *node) (all []*node) {
	for {
		var next []*node
		for _, n := range nodes {
			if n != main && !n.placed && !slices.ContainsFunc(n.before, func(b *node) bool { return !b.placed }) {
				next = append(next, n)
			}
		}
		if len(next) == 0 {
			break
		}
		prerequisites := slices.DeleteFunc(slices.Clone(next), func(n *node) bool { return !n.isPrerequisite() })
		if len(prerequisites) == len(next) {
			if len(prerequisites) > 1 && main != nil {
				t.AddNote(migrate.Changed, "processes",
					"those before the main one run one after the other, not at the same time")
			}
			next = next[:1]
		} else {
			next = slices.DeleteFunc(next, (*node).isPrerequisite)
		}
		for _, n := range next {
			n.placed = true
		}
		all = append(all, next...)
	}
	for _, n := range nodes {
		if n != main && !n.placed {
			t.AddNote(migrate.Decide, "order",
				"%s comes after the main process, or waits for itself: it is not in the job file", n.Name)
		}
	}
	return all
}

// extractDownloads converts initial processes that only download a file to artifacts, and returns the rest.
func (t *translator) extractDownloads(nodes []*node) []*node {
	for i := 0; i < len(nodes); {
		n := nodes[i]
		a, ok := parseDownload(n.Command)
		if !ok || !n.isPrerequisite() || len(n.before) > 0 {
			i++
			continue
		}
		t.Spec.Artifacts = append(t.Spec.Artifacts, a)
		t.AddNote(migrate.Changed, "process "+n.Name, "only downloads a file, which is an artifact now")
		for _, next := range n.after {
			next.before = slices.DeleteFunc(next.before, func(b *node) bool { return b == n })
		}
		nodes, i = slices.Delete(nodes, i, i+1), 0
	}
	return nodes
}

// toSidecar converts a process other than the main one to a sidecar.
func (n *node) toSidecar(name, command string) api.Sidecar {
	c := api.Sidecar{Name: name, Command: command}
	switch {
	case n.Daemon:
		if !n.Ephemeral && n.Failures.or(1) > 0 {
			c.Retries = new(n.retries())
		}
	case n.Ephemeral:
		c.OnExit = api.ExitLeaves
	case n.isPrerequisite():
		c.OnExit = api.ExitNext
	default:
		c.OnExit = api.ExitJoins
	}
	if !n.Daemon && n.retries() > 0 {
		c.Retries = new(n.retries())
	}
	if pause := n.Pause.or(5); pause > 5 && (n.Daemon || n.retries() > 0) {
		c.Restart = &api.Restart{Min: seconds(pause)}
	}
	return c
}

const maxRetries = 1000

// retries returns how many failures of the process are retried.
func (n *node) retries() int { return retriesOf(n.Failures.or(1)) }

// retriesOf converts Aurora's maximum number of failures to a number of retries. 0 or less means unlimited.
func retriesOf(failures number) int {
	if failures <= 0 {
		return maxRetries
	}
	return min(int(failures)-1, maxRetries)
}

// setFailurePolicy translates retries and restart delays.
func (t *translator) setFailurePolicy(main *node, k task) {
	s := t.Spec
	pause := main.Pause.or(5)
	switch {
	case s.Kind != api.KindService:
		taskRetries := retriesOf(number(t.task.MaxFailures))
		s.Retries = min((taskRetries+1)*(main.retries()+1)-1, maxRetries)
		if hasOthers := len(s.Setup)+len(s.Sidecars)+len(main.then) > 0; hasOthers && main.retries() > 0 {
			t.AddNote(migrate.Decide, "process "+main.Name, "was retried alone. Now **each retry runs the other "+
				"processes again**, in an empty sandbox: unless that is safe, set `retries: %d`, and retry in the "+
				"command", taskRetries)
		}
		if main.Daemon {
			t.AddNote(migrate.Decide, "daemon",
				"%s was restarted whenever it ended; now the run ends with it: make it a service if it never should",
				main.Name)
		}
	case pause > 5:
		s.Restart = &api.Restart{Min: seconds(pause)}
	}
	if s.Kind == api.KindService && (main.Daemon || main.retries() > 0) {
		t.AddNote(migrate.Changed, "process "+main.Name,
			"was restarted within its task. It is the command, so the whole instance restarts instead, with its "+
				"setup and an empty sandbox, as when Aurora replaced a task")
	}
	if k.Concurrency > 0 && len(s.Sidecars) > 0 {
		t.AddNote(migrate.Decide, "task.max_concurrency",
			"sidecars run at the same time, however many they are: check that the resources are enough")
	}
}

// processName returns a valid, unused name for a sidecar or hook, and adds it to taken.
func processName(old string, taken map[string]bool) string {
	const limit = 32
	name := api.NormalizeName(strings.Map(func(r rune) rune {
		if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return '-'
	}, old))
	if name == "" || name[0] < 'a' || name[0] > 'z' {
		name = strings.TrimRight("process-"+name, "-")
	}
	name = strings.TrimRight(name[:min(len(name), limit)], "-")
	unique := name
	for n := 2; taken[unique]; n++ {
		number := fmt.Sprintf("-%d", n)
		unique = strings.TrimRight(name[:min(len(name), limit-len(number))], "-") + number
	}
	taken[unique] = true
	return unique
}

func seconds(n number) api.Duration { return api.Duration(float64(n) * float64(time.Second)) }
