package executor_test

import (
	"encoding/json"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// withSidecars returns a service with a main process and sidecars, which are named a, b and so on.
func withSidecars(command string, sidecars ...api.Sidecar) *api.Definition {
	d := definition(command)
	for i := range sidecars {
		if sidecars[i].Name == "" {
			sidecars[i].Name = string(rune('a' + i))
		}
		if sidecars[i].Restart == nil {
			sidecars[i].Restart = &api.Restart{
				Min: api.Duration(10 * time.Millisecond), Max: api.Duration(10 * time.Millisecond),
			}
		}
	}
	d.Spec.Sidecars = sidecars
	return d
}

// states returns the last reported states of sidecars and hooks: "a finished, b failed".
func (r *run) states() string {
	var words []string
	for _, s := range r.agent.received() {
		if s.report.Processes != nil {
			words = nil
			for _, p := range s.report.Processes {
				words = append(words, p.Name+" "+string(p.State))
			}
		}
	}
	return strings.Join(words, ", ")
}

// recordOrder returns a command that records its start and exit in the file "order", and runs until SIGTERM.
func recordOrder(name string) string {
	return "trap 'echo -" + name + " >> order; exit 0' TERM; echo +" + name + " >> order; while :; do sleep 0.01; done"
}

func TestSidecars_StartBeforeTheMainProcessAndStopAfterIt(t *testing.T) {
	t.Parallel()
	r := start(t, withSidecars(recordOrder("main"), api.Sidecar{Command: recordOrder("a"), Health: whenWritten("+a")},
		api.Sidecar{Command: recordOrder("b"), Health: whenWritten("+b")}))
	r.eventually("the main process", func() bool { return strings.Contains(r.file("order"), "+main") })
	r.await("RUNNING")
	require.Equal(t, "a running, b running", r.states())
	r.agent.kill("task-1", -1)
	require.Equal(t, 0, r.exit())
	require.Equal(t, "+a\n+b\n+main\n-main\n-b\n-a\n", r.file("order"))
	require.Equal(t, "STARTING/fetch RUNNING/run KILLING/stop KILLED/end", r.updates())
	require.Equal(t, "a stopped, b stopped", r.states())
}

// whenWritten is a health check for a line in the file order.
func whenWritten(line string) *api.Health {
	return &api.Health{
		Command:  &api.CommandCheck{Command: "grep -q -e '" + line + "' order"},
		Interval: api.Duration(10 * time.Millisecond),
	}
}

func TestSidecars_HaveTheirOwnLogs(t *testing.T) {
	t.Parallel()
	r := start(t, withSidecars("while ! [ -e said ]; do sleep 0.01; done; echo main",
		api.Sidecar{Name: "proxy", Command: "echo proxy; echo trouble >&2; touch said; exec sleep 1000"}))
	require.Equal(t, 0, r.exit())
	require.Equal(t, "main\n", r.file("logs/stdout"))
	require.Equal(t, "proxy\n", r.file("logs/proxy/stdout"))
	require.Equal(t, "trouble\n", r.file(".logs/proxy/stderr.0"))
}

func TestSidecars_OnExit(t *testing.T) {
	t.Parallel()
	two := 2
	for _, test := range []struct {
		name    string
		sidecar api.Sidecar
		main    string
		end     string // state and message
		starts  int    // of the sidecar
		state   api.ProcessState
	}{
		{"it starts again", api.Sidecar{Command: "exit 3"}, "while ! grep -q xxxx starts; do sleep 0.01; done",
			"FINISHED exited with status 0 ", -4, ""},
		{"after a success, too", api.Sidecar{Command: "exit 0"}, "while ! grep -q xxxx starts; do sleep 0.01; done",
			"FINISHED exited with status 0 ", -4, ""},
		{"it fails too often", api.Sidecar{Command: "echo no port >&2; exit 3", Retries: &two}, "exec sleep 1000",
			"FAILED sidecar a: exited with status 3 after X; its last line on stderr: no port", 3, api.ProcessFailed},
		{"the task ends", api.Sidecar{Command: "exit 0", OnExit: api.ExitEnds}, "echo main >&2; exec sleep 1000",
			"FAILED sidecar a: exited with status 0 after X", 1, api.ProcessFinished},
		{"it is left", api.Sidecar{Command: "exit 1", OnExit: api.ExitLeaves}, "sleep 0.1; ls",
			"FINISHED exited with status 0 ", 1, api.ProcessFailed},
		{"a step before the main process", api.Sidecar{Command: "grep xx starts && touch made", OnExit: api.ExitNext,
			Retries: &two}, "rm made", "FINISHED exited with status 0 ", 2, api.ProcessFinished},
		{"a step that fails", api.Sidecar{Command: "exit 4", OnExit: api.ExitNext}, "touch ran",
			"FAILED sidecar a: exited with status 4 after X", 1, api.ProcessFailed},
		{"a second main process", api.Sidecar{Command: "while ! [ -e ran ]; do sleep 0.01; done",
			OnExit: api.ExitJoins}, "touch ran", "FINISHED exited with status 0 ", 1, api.ProcessFinished},
		{"a second main process that fails",
			api.Sidecar{Command: "while ! [ -e ran ]; do sleep 0.01; done; exit 5", OnExit: api.ExitJoins}, "touch ran",
			"FAILED sidecar a: exited with status 5 after X", 1, api.ProcessFailed},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.sidecar.Command = "printf x >> starts; " + test.sidecar.Command
			d := withSidecars(test.main, test.sidecar)
			d.Spec.Kind, d.Run = api.KindBatch, "run-1"
			r := start(t, d)
			require.Equal(t, 0, r.exit())
			end := r.awaitMatch("the end", func(s status) bool { return s.report.Phase == api.PhaseEnd })
			require.Regexp(t, "^"+strings.ReplaceAll(test.end, "X", `\S+`),
				strings.TrimPrefix(end.State, "TASK_")+" "+end.Message)
			if test.starts < 0 {
				require.GreaterOrEqual(t, len(r.file("starts")), -test.starts)
				return
			}
			require.Len(t, r.file("starts"), test.starts)
			require.Equal(t, "a "+string(test.state), r.states())
		})
	}
}

func TestSidecars_OneThatNeverStartsEndsTheTask(t *testing.T) {
	t.Parallel()
	// The message describes the sidecar at the deadline, which is predictable only if it is not restarted meanwhile.
	rarely := &api.Restart{Min: api.Duration(time.Hour), Max: api.Duration(time.Hour)}
	for name, test := range map[string]struct {
		command  string
		restart  *api.Restart
		wantText string
	}{
		"hangs": {"echo waiting for the database >&2; exec sleep 1000", nil,
			`^sidecar a: not healthy within \S+ of its start, last: command "test -e up": exited with status 1; its last line on stderr: waiting for the database$`},
		"crashes": {"echo no such table >&2; exit 1", rarely,
			`^sidecar a: not healthy within 2s of its start.*: exited with status 1.*; its last line on stderr: no such table$`},
		"missing": {"./nope", rarely,
			`^sidecar a: not healthy within 2s of its start.*: exited with status .*nope: not found$`},
		"crash-loops": {"exit 1", nil, `^sidecar a: not healthy within 2s of its start`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, withSidecars("touch ran", api.Sidecar{Command: test.command, Restart: test.restart,
				Health: &api.Health{
					Command:  &api.CommandCheck{Command: "test -e up"},
					Startup:  api.Duration(2 * time.Second),
					Interval: api.Duration(50 * time.Millisecond),
				}}))
			require.Equal(t, 0, r.exit())
			require.Regexp(t, test.wantText, r.await("FAILED").Message)
			require.NoFileExists(t, r.sandbox+"/ran")
		})
	}
}

// Without a health check, the task runs without its log shipper and reports that.
func TestSidecars_OneThatDoesNotRunIsNamedAtTheEnd(t *testing.T) {
	t.Parallel()
	rarely := &api.Restart{Min: api.Duration(time.Hour), Max: api.Duration(time.Hour)}
	r := start(t, withSidecars("while ! [ -e go ]; do sleep 0.01; done",
		api.Sidecar{Name: "shipper", Command: "echo no bucket >&2; exit 3", Restart: rarely},
		api.Sidecar{Name: "rotate", Command: "true", Restart: rarely}))
	r.eventually("both sidecars have ended", func() bool {
		return r.states() == "shipper restarting, rotate restarting"
	})
	r.write("go", "")
	end := r.awaitMatch("the end", func(s status) bool { return s.report.Phase == api.PhaseEnd })
	require.Regexp(t,
		`^exited with status 0 after \S+; sidecar shipper was not running: exited with status 3 after \S+; its last line on stderr: no bucket$`, end.Message)
}

// The scheduler writes every report to its journal.
func TestSidecars_CrashLoopIsNotReportedEachTime(t *testing.T) {
	t.Parallel()
	r := start(t, withSidecars("while ! grep -q xxxxxxxxxxxxxxxxxxxx starts; do sleep 0.01; done",
		api.Sidecar{Command: "printf x >> starts; exit 1"}))
	require.Equal(t, 0, r.exit())
	require.LessOrEqual(t, len(r.agent.received()), 7, r.updates())
}

func TestSidecars_DieWithTheExecutor(t *testing.T) {
	t.Parallel()
	r := start(t, withSidecars("exec sleep 1000", api.Sidecar{Command: "echo $$ > pid; exec sleep 1000"}))
	pid := r.pid("pid")
	require.NoError(t, r.cmd.Process.Signal(syscall.SIGKILL))
	r.awaitDead(pid)
}

// Schedulers read per-process usage from the sandbox.
func TestSidecars_UsageOfEachProcess(t *testing.T) {
	t.Parallel()
	r := start(t,
		withSidecars("sh -c 'while :; do :; done' & exec sleep 1000", api.Sidecar{Command: "exec sleep 1000"}))
	uses := map[string]api.ProcessUsage{}
	r.eventually("the usage of both", func() bool {
		var all []api.ProcessUsage
		if json.Unmarshal([]byte(r.file(api.UsageFile)), &all) != nil {
			return false
		}
		for _, u := range all {
			uses[u.Name] = u
		}
		return uses["main"].CPUs > 0 && uses["a"].Memory > 0
	})
	require.Less(t, uses["a"].CPUs, uses["main"].CPUs, "the main process has started the one that is busy")
	require.WithinDuration(t, time.Now(), uses["main"].At, testTimeout)
}

func TestSidecars_OneThatIgnoresSIGTERMLeavesTimeForOthers(t *testing.T) {
	t.Parallel()
	shipper := api.Sidecar{
		Command: "trap 'sleep 0.05; echo sent >> order; exit' TERM; echo +a >> order; while :; do sleep 0.01; done",
		Health:  whenWritten("+a"),
	}
	d := withSidecars("true", shipper, api.Sidecar{Command: "exec sleep 1000"},
		api.Sidecar{Command: "trap '' TERM; echo +c >> order; exec sleep 1000", Health: whenWritten("+c")})
	d.Spec.Stop = &api.Stop{Grace: new(api.Duration(8 * time.Second))}
	r := start(t, d)
	r.await("FINISHED")
	require.Equal(t, "+a\n+c\nsent\n", r.file("order"))
}

func TestSidecars_ReportFailuresAndRecovery(t *testing.T) {
	t.Parallel()
	r := start(t, withSidecars("exec sleep 1000",
		api.Sidecar{Command: "printf x >> starts; grep -q xxx starts && exec sleep 1000"}))
	var last api.Process
	r.eventually("the recovery", func() bool {
		for _, s := range r.agent.received() {
			if s.report.Processes != nil {
				last = s.report.Processes[0]
			}
		}
		return last.Recovered
	})
	require.Equal(t, 2, last.Failures)
}
