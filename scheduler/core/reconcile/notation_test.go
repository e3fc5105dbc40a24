package reconcile

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// example is a service with the actions that it needs.
type example struct {
	name string
	// given has a line for each instance: its goal, a colon, and its tasks. A goal is the current version, and then the
	// next one with its turn, or the withheld one. A task is an ID, a version, a state, and any flags.
	given     []string
	stopFirst bool
	// oldStopsFirst means that only v1 has stop_first.
	oldStopsFirst bool
	isCanary      bool
	perAgent      bool
	stopsBroken   bool
	protects      bool // see Service.ProtectsOnlyInstance
	required      int  // how many instances have to serve before surplus ones stop
	limits        *Limits
	cluster       cluster
	want          []string
}

// cluster is a Placement with fixed responses.
type cluster int

const (
	roomy    cluster = iota
	full             // a new task fits only in the place of an old one
	tooSmall         // and not even there
	onePort          // the same as full, because of a fixed port
)

func (c cluster) NeedsCapacity(_, _ string) bool { return c != roomy }

func (c cluster) CanRun(string, Version) bool { return c != tooSmall }

func (c cluster) CanOverlap(string, Version) bool { return c != onePort }

func (c cluster) CheckStop(string, Version) Verdict {
	if c == tooSmall {
		return Verdict{Obstacle: "insufficient cpus"}
	}
	return Verdict{Agent: "a1"}
}

var (
	versions = map[string]Version{"v1": 1, "v2": 2, "v3": 3}
	turns    = map[string]Turn{"now": Now, "later": Later, "paused": Paused}
	states   = map[string]State{"pending": Pending, "starting": Starting, "ready": Ready, "unready": Unready,
		"unreachable": Unreachable}
	marks   = map[string]Mark{"restart": Restart, "drain": Drain, "rebalance": Rebalance}
	reasons = map[Reason]string{ForReplacement: "replacement", ForSurge: "surge", ForAvailability: "availability",
		ForPlacement: "placement", ForRemaining: "remaining", ForRoom: "room",
		ForTermination: "termination", ForAgent: "agent"}
)

func lookUp[T any](t *testing.T, words map[string]T, word string) T {
	require.Contains(t, words, word)
	return words[word]
}

func (e example) service(t *testing.T) Service {
	limits := cmp.Or(e.limits, &Limits{Surge: 1, UpdateUnavailable: 1, Unavailable: 1})
	s := Service{Limits: *limits, IsCanary: e.isCanary, PerAgent: e.perAgent, StopsBroken: e.stopsBroken,
		ProtectsOnlyInstance: e.protects, Required: e.required}
	if e.stopFirst {
		s.StopFirst = []Version{1, 2, 3}
	} else if e.oldStopsFirst {
		s.StopFirst = []Version{1}
	}
	for i, line := range e.given {
		goal, tasks, _ := strings.Cut(line, ":")
		in := Instance{Number: uint32(i), Goal: parseGoal(t, goal)}
		for text := range strings.FieldsFuncSeq(tasks, func(r rune) bool { return r == ',' }) {
			task := parseTask(t, text)
			if task.IsDisconnected && task.State == Ready {
				s.Omitted.Disconnected++
			} else if task.State == Ready && !task.IsStopping && in.Goal != (Goal{}) {
				s.Serving++
			}
			in.Tasks = append(in.Tasks, task)
		}
		s.Instances = append(s.Instances, in)
	}
	return s
}

func parseGoal(t *testing.T, text string) (g Goal) {
	for word := range strings.FieldsSeq(text) {
		switch role, version, hasRole := strings.Cut(word, "="); {
		case !hasRole:
			g.Current = lookUp(t, versions, word)
		case role == "withheld", role == "kept":
			g.WithheldExpires = role == "kept"
			g.Withheld = lookUp(t, versions, version)
		default:
			g.Next = lookUp(t, versions, version)
			g.Turn = lookUp(t, turns, role)
		}
	}
	return g
}

func parseTask(t *testing.T, text string) Task {
	words := strings.Fields(text)
	task := Task{ID: words[0], Version: lookUp(t, versions, words[1]), State: lookUp(t, states, words[2])}
	for _, flag := range words[3:] {
		switch flag {
		case "stopping":
			task.IsStopping = true
		case "draining":
			task.IsStopping, task.IsDraining = true, true
		case "broken":
			task.IsBroken = true
		case "overlapped":
			task.IsOverlapped = true
		case "disconnected":
			task.IsDisconnected = true
		case "exclusive":
			task.IsExclusive = true
		default:
			task.Mark = lookUp(t, marks, flag)
		}
	}
	return task
}

func format(action Action) string {
	switch a := action.(type) {
	case Start:
		return fmt.Sprintf("start %d v%d", a.Instance, a.Version)
	case Stop:
		return fmt.Sprintf("stop %s: %s", a.Task, a.Cause)
	case Hasten:
		return "hasten " + a.Task
	case Swap:
		return fmt.Sprintf("%d takes the turn of %d", a.Broken, a.Member)
	case Wait:
		return fmt.Sprintf("wait %s: %s", a.Task, cmp.Or(reasons[a.Reason], string(a.Reason)))
	}
	return fmt.Sprint(action)
}
