package rollout_test

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/rollout"
	"github.com/perigee-sched/perigee/scheduler/core/steps"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// start is when each script begins, in Unix ms.
const start = 1_000_000

// world stands in for core. A script says what the instances do.
type world struct {
	t         *testing.T
	service   rollout.Service
	rec       *record.Rollout // nil once the deploy has ended
	instances []rollout.Instance
	hasServed []bool // on the version that it moves to
	clock     rollout.Clock
	wakeAt    int64
	out       []string
}

func newWorld(t *testing.T) *world {
	return &world{t: t, clock: rollout.Clock{Now: start, HasMaster: true}}
}

func (w *world) say(format string, args ...any) {
	w.out = append(w.out, "  "+w.timeOf(w.clock.Now)+" "+fmt.Sprintf(format, args...))
}

func (w *world) timeOf(at int64) string { return (time.Duration(at-start) * time.Millisecond).String() }

func (w *world) millis(text string) int64 {
	d, err := time.ParseDuration(text)
	require.NoError(w.t, err)
	return d.Milliseconds()
}

func (w *world) blocker(name string) rollout.Blocker {
	if name == "none" || name == "ready" {
		return rollout.None
	}
	value, exists := record.Blocker_value["BLOCKER_"+strings.ToUpper(name)]
	require.True(w.t, exists, name)
	return rollout.Blocker(value)
}

func nameOf(value fmt.Stringer, prefix string) string {
	return strings.ToLower(strings.TrimPrefix(value.String(), prefix))
}

// play runs one line of a script, and returns what has happened. testdata/examples.txt explains the commands.
func (w *world) play(line string) []string {
	w.out = nil
	command, rest, _ := strings.Cut(line, " ")
	if command == "deploy" || command == "rollback" {
		w.begin(command == "rollback", rest)
	}
	if w.rec == nil {
		return nil
	}
	w.apply(command, rest)
	w.advance()
	if w.rec != nil {
		w.out = append(w.out, "  = "+w.status())
	}
	return w.out
}

func (w *world) begin(isRollback bool, arguments string) {
	count, update, _ := strings.Cut(arguments, " ")
	parsed, err := api.ParseSpec(fmt.Appendf(nil,
		`{"job":"web/prod/site","kind":"service","command":"serve","instances":%s,"update":%s}`, count, update))
	require.NoError(w.t, err)
	spec, d := parsed.WithDefaults(), &record.Deploy{Number: 2, From: 1}
	if isRollback {
		d.Kind = record.DeployKind_DEPLOY_KIND_ROLLBACK
	}
	n := *spec.Instances
	w.rec = &record.Rollout{Back: 1}
	rollout.Begin(w.rec, d, w.clock.Now)
	w.service = rollout.Service{Job: &record.Job{Instances: uint32(n)}, Deploy: d, Budget: 1,
		Policy: steps.PolicyOf(&spec, d, w.rec), KeepsData: func() bool { return false }}
	w.instances, w.hasServed = make([]rollout.Instance, n), make([]bool, n)
	for i := range n {
		w.instances[i] = rollout.Instance{Number: uint32(i), Blocker: rollout.Turn, KeepsOthers: true}
	}
}

func (w *world) apply(command, rest string) {
	now, isReturning := w.clock.Now, w.rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_RETURNING
	switch command {
	case "deploy", "rollback":
	case "wait":
		w.wait(now + w.millis(rest))
	case "failover":
		w.clock.Now += w.millis(rest)
		w.clock.ObservedSince, w.clock.CountsFrom = w.clock.Now, w.clock.Now
	case "fault":
		w.service.Fault = w.blocker(rest)
	case "service":
		w.service.Blocker = w.blocker(rest)
	case "fits-nowhere":
		w.service.FitsNowhere = true
	case "old-set":
		w.service.CanSwitchBack = rollout.AwaitsSwitchBack(w.rec, w.service.Job)
	case "writes":
		w.service.KeepsData = func() bool { return true }
	case "pause", "resume", "pulse", "promote", "gate", "cancel":
		if !isReturning {
			w.steer(command)
		}
	default:
		number, err := strconv.Atoi(command)
		require.NoError(w.t, err)
		w.setInstance(number, strings.Fields(rest))
	}
}

func (w *world) steer(command string) {
	rec, now := w.rec, w.clock.Now
	switch {
	case command == "pause" && !rec.IsPaused():
		rollout.Hold(rec, record.RolloutPause_ROLLOUT_PAUSE_BY_PERSON, "by ann")
	case command == "resume" && rec.IsPaused():
		rollout.Resume(rec, w.service.Step(rec), now)
	case command == "pulse":
		rollout.Pulse(rec, now)
	case command == "promote" && !rec.IsPaused() && rec.StableAt != 0:
		rec.Promoted = true
	case command == "gate" && rec.Phase == record.RolloutPhase_ROLLOUT_PHASE_GATE:
		rollout.PassGate(rec, now)
	case command == "cancel":
		w.undo()
	}
}

func (w *world) setInstance(number int, words []string) {
	in := &w.instances[number]
	in.Blocker = w.blocker(words[0])
	in.HasRelapsed = w.hasServed[number] && rollout.BlameOf(in.Blocker) == rollout.Version
	switch {
	case in.Blocker == rollout.None:
		w.hasServed[number] = true
		in.KeepsOthers, in.WasDown = false, false
	case in.Blocker == rollout.Crash:
		rollout.CountFailure(w.rec, in.Number)
	}
	if slices.Contains(words, "afresh") {
		in.FreshAt = w.clock.Now
	}
	in.WasDown = in.WasDown || slices.Contains(words, "was-down")
	in.KeepsOthers = in.KeepsOthers && !in.WasDown && !slices.Contains(words, "down")
}

// undo begins the return. The instances that have moved now wait for their turn, and the others are back.
func (w *world) undo() {
	rollout.Return(w.rec, record.DeployState_DEPLOY_STATE_ROLLED_BACK, "", w.clock.Now)
	for i, in := range w.instances {
		next := rollout.Instance{Number: in.Number, Blocker: rollout.Turn, KeepsOthers: in.Blocker == rollout.None}
		next.WasDown = w.hasServed[i] && !next.KeepsOthers
		w.hasServed[i] = in.KeepsOthers
		if in.KeepsOthers {
			next = rollout.Instance{Number: in.Number}
		}
		w.instances[i] = next
	}
}

func (w *world) wait(until int64) {
	for w.rec != nil && w.wakeAt != 0 && w.wakeAt <= until {
		w.clock.Now = w.wakeAt
		w.advance()
	}
	w.clock.Now = until
}

func (w *world) describe() {
	s := &w.service
	s.Instances, s.GivenUp, s.Works = nil, nil, false
	for i, in := range w.instances {
		in.IsDue = i < s.Step(w.rec).Target()
		switch {
		case in.Blocker == rollout.None:
			s.Works = s.Works || in.IsDue
		case s.Policy.IsOutOfRetries(w.rec, in.Number) && rollout.BlameOf(in.Blocker) != rollout.Nobody:
			s.GivenUp = append(s.GivenUp, in)
		default:
			s.Instances = append(s.Instances, in)
		}
	}
}

// advance calls Next until the rollout is at rest.
func (w *world) advance() {
	for again := true; again && w.rec != nil; {
		w.describe()
		var actions []rollout.Action
		w.rec, actions = rollout.Next(w.rec, &w.service, w.clock)
		w.wakeAt, again = 0, false
		for _, a := range actions {
			again = w.perform(a) || again
		}
	}
}

var (
	causes = strings.Fields("HookFailed HookLate TooManyFailures TooManyLost SidecarFailed StepFailures " +
		"BakeInterrupted NoProof ScaledToZero SettingsRefused NoProgress Flapping AgentsBlocked NoAgentsLeft GateLate " +
		"Unfinished BudgetSpent WorksNowhere LeftBehind")
	remedies = strings.Fields("Stop Undo PauseDeploy PauseJob TakeOver")
)

func (w *world) perform(action rollout.Action) (again bool) {
	switch a := action.(type) {
	case rollout.Wake:
		if a.At > w.clock.Now {
			w.wakeAt = min(cmp.Or(w.wakeAt, a.At), a.At)
		}
		return a.At <= w.clock.Now
	case rollout.Tell:
		return a.News == rollout.StepBegan
	case rollout.SwitchBack:
		w.say("SwitchBack")
		w.service.Job.ServingOnly, w.service.CanSwitchBack = 0, false
		for i := range w.instances {
			w.instances[i].KeepsOthers = false
		}
		return true
	case rollout.Skipped:
		w.say("skips %v", a.Instances)
		return true
	case rollout.Succeed, rollout.EndReturn, rollout.StopOldSet:
		w.say("%s", strings.TrimPrefix(fmt.Sprintf("%T", a), "rollout."))
		if _, isSuccess := a.(rollout.Succeed); isSuccess && w.rec.KeepUntil != 0 {
			w.service.Job.ServingOnly = w.rec.Deploy
			return true
		}
		w.rec = nil
	case rollout.Fail:
		w.say("fails with %s: %s", causes[a.Cause], remedies[a.Remedy])
		w.remedy(a.Remedy)
		return true
	}
	return false
}

func (w *world) remedy(remedy rollout.Remedy) {
	switch remedy {
	case rollout.Undo:
		w.undo()
	case rollout.PauseDeploy:
		rollout.Hold(w.rec, record.RolloutPause_ROLLOUT_PAUSE_BY_FAILURE, record.FailurePausePrefix)
	case rollout.Stop, rollout.PauseJob, rollout.TakeOver:
		w.rec = nil
	}
}

func (w *world) status() string {
	s, step := &w.service, w.service.Step(w.rec)
	text := nameOf(w.rec.Phase, "ROLLOUT_PHASE_")
	if w.rec.Phase != record.RolloutPhase_ROLLOUT_PHASE_RETURNING {
		text += fmt.Sprintf(" in step %d", step.Index+1)
	}
	if len(w.rec.Skipped) > 0 {
		text += fmt.Sprintf(", without %v", slices.Sorted(maps.Keys(w.rec.Skipped)))
	}
	d := rollout.DeadlineOf(w.rec, s.Policy, step)
	d.Limit += rollout.ExtraTime(s.Blocker, s.Policy.Deadline.Millis())
	switch {
	case d.StoppedBy() != rollout.None:
		return text + ", stopped by " + nameOf(d.StoppedBy(), "BLOCKER_")
	case rollout.HasDeadline(w.rec):
		return text + ", due at " + w.timeOf(d.DueAt(w.clock))
	}
	return text
}
