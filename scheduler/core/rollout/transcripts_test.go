package rollout_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	update = flag.Bool("update", false, "rewrite the results in testdata")
	seed   = flag.Uint64("rollout.seed", 0, "print ten random transcripts from this seed on")
)

// transcribe plays the lines of a script that begin with "> ", and puts their results below them.
func transcribe(t *testing.T, script string) string {
	var out []string
	w := newWorld(t)
	for line := range strings.SplitSeq(script, "\n") {
		if strings.HasPrefix(line, "  ") {
			continue
		}
		out = append(out, line)
		command, isCommand := strings.CutPrefix(line, "> ")
		if strings.HasPrefix(command, "deploy ") || strings.HasPrefix(command, "rollback ") {
			w = newWorld(t)
		}
		if isCommand {
			out = append(out, w.play(command)...)
		}
	}
	return strings.Join(out, "\n")
}

func TestExamples(t *testing.T) {
	const path = "testdata/examples.txt"
	want, err := os.ReadFile(path)
	require.NoError(t, err)
	got := transcribe(t, string(want))
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(got), 0o644))
		return
	}
	require.Equal(t, string(want), got)
}

var updates = []string{
	`{"batch":1,"retries":1}`,
	`{"batch":2,"retries":0,"failures":1,"deadline":"5m"}`,
	`{"batch":1,"retries":0,"on_failure":"pause"}`,
	`{"batch":3,"pulse":"4m"}`,
	`{"strategy":"canary","steps":[{"instances":1,"bake":"3m","checks":{"healthy":true}}]}`,
	`{"strategy":"canary","steps":[{"instances":1,"bake":"2m","manual":true,"checks":{"failures":1}}]}`,
	`{"strategy":"canary","steps":[{"instances":2,"checks":{"gate":{"url":"http://gate.example","deadline":"6m"}}}]}`,
}

// randomScript returns a script for three instances, in which they tend to become ready in order.
func randomScript(seed uint64) string {
	const commands = 10
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	lines := []string{pick("deploy", "deploy", "rollback") + " 3 " + pick(updates...)}
	for ready := 0; len(lines) <= commands; {
		near := min(max(ready-r.IntN(2), 0), 2)
		line := pick("ready", "ready", "ready", "wait", "wait", "wait",
			"block", "block", "block", "steer", "steer", "fault")
		switch line {
		case "ready":
			line = fmt.Sprint(near, " ready")
			ready = max(ready, near+1)
		case "wait":
			line = pick("wait", "wait", "wait", "failover") + " " + pick("1m", "2m", "4m", "7m")
		case "block":
			line = fmt.Sprint(near, " ", pick("startup", "crash", "crash", "agent_away", "capacity"))
		case "steer":
			line = pick("pause", "resume", "resume", "promote", "gate", "pulse")
		case "fault":
			line = "fault " + pick("dependency", "none")
		}
		lines = append(lines, line)
	}
	return "> " + strings.Join(lines, "\n> ")
}

// Whatever has happened, a rollback is not undone, and a rollout that only its version holds up ends.
func TestRandomScripts_EndAndNeverUndoARollback(t *testing.T) {
	const scripts = 500
	const ending = "\n> fault none\n> 0 startup\n> 1 startup\n> 2 startup\n> resume"
	const pulsedWait = "\n> pulse\n> promote\n> wait 3m"
	for i := range uint64(scripts) {
		script := randomScript(i)
		out := transcribe(t, script+ending+strings.Repeat(pulsedWait, 20))
		if strings.HasPrefix(script, "> rollback") {
			require.NotContains(t, out, ": Undo")
		}
		isOver := strings.HasSuffix(out, "> wait 3m")
		require.True(t, isOver || strings.Contains(out, ": PauseDeploy"), out)
	}
	for i := uint64(0); *seed != 0 && i < 10; i++ {
		fmt.Printf("%s\n\n", transcribe(t, randomScript(*seed+i)))
	}
}
