package executor_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestLogs_RotateExactly(t *testing.T) {
	t.Parallel()
	d := definition("seq 1 20000; echo end >&2")
	d.Spec.Logs = &api.Logs{Size: 50_000, Keep: 5}
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	var whole strings.Builder
	for _, name := range []string{"stdout.4", "stdout.3", "stdout.2", "stdout.1", "stdout"} {
		segment := r.file("logs/" + name)
		require.LessOrEqual(t, len(segment), 50_000)
		require.True(t, segment == "" || strings.HasSuffix(segment, "\n"), "lines stay whole")
		whole.WriteString(segment)
	}
	var want strings.Builder
	for i := 1; i <= 20000; i++ {
		want.WriteString(strconv.Itoa(i) + "\n")
	}
	require.Equal(t, want.String(), whole.String())
	require.Equal(t, "end\n", r.file("logs/stderr"))
}

func TestLogs_RetentionLimit(t *testing.T) {
	t.Parallel()
	d := definition("yes | head -c 1000000")
	d.Spec.Logs = &api.Logs{Size: 10_000, Keep: 3}
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	entries, err := os.ReadDir(filepath.Join(r.sandbox, "logs"))
	require.NoError(t, err)
	var names []string
	for _, e := range entries {
		info, err := e.Info()
		require.NoError(t, err)
		require.LessOrEqual(t, info.Size(), int64(10_000))
		names = append(names, e.Name())
	}
	require.Equal(t, []string{"stderr", "stdout", "stdout.1", "stdout.2"}, names)
}

func TestLogs_ExecutorSaysThatItDropsOutput(t *testing.T) {
	t.Parallel()
	d := definition("rm -r logs .logs; touch .logs; seq 9000")
	d.Spec.Logs = &api.Logs{Size: 10_000, Keep: 3}
	r := start(t, d)
	require.Equal(t, 0, r.exit())
	require.Equal(t, 1, strings.Count(r.stderr.String(), "dropping the task's stdout"))
}

func TestLogs_ContinueUnderTheirNameAfterLogrotate(t *testing.T) {
	t.Parallel()
	for _, rotate := range []string{"rm stdout", "mv stdout stdout.1; touch stdout"} {
		r := start(t, definition("cd logs; echo before; until test -s stdout; do sleep 0.01; done; "+rotate+"; echo after"))
		require.Equal(t, "after\n", r.output(), rotate)
		require.Equal(t, "before\nafter\n", r.file(".logs/stdout.0")+r.file(".logs/stdout.7"), "as schedulers read it")
	}
}

func TestLogs_OutliveTheirDirectories(t *testing.T) {
	t.Parallel()
	want := "before\n" + strings.Repeat("y\n", 15_000)
	for _, clean := range []string{
		"rm -r logs; mkdir logs", "mv logs old; mkdir logs", "rm -r logs", "rm -r .logs", "rm -r .logs logs",
		"rm .logs/* logs/*", "rm -r logs; ln -s tmp logs",
	} {
		d := definition("set -e; echo before; until test -s logs/stdout; do sleep 0.01; done; " + clean +
			"; yes | head -15000")
		d.Spec.Logs = &api.Logs{Size: 10_000, Keep: 9}
		r := start(t, withHooks(d, api.Hook{Name: "after", Command: "echo hook"}))
		r.await("FINISHED")
		whole := ""
		for segment := r.file(".logs/stdout.0"); segment != ""; {
			whole += segment
			segment = r.file(".logs/stdout." + strconv.Itoa(len(whole)))
		}
		require.Len(t, whole, len(want), clean)
		require.Equal(t, want, whole, clean)
		require.Equal(t, "hook\n", r.file(".logs/after/stdout.0"), clean)
		require.NoFileExists(t, r.sandbox+"/tmp/stdout", clean)
	}
}

func TestLogs_OfAQuietTaskComeBack(t *testing.T) {
	t.Parallel()
	r := start(t, definition(`set -e; await() { until test -s $1; do sleep 0.05; done; }
		echo before; await logs/stdout; rm -r .logs logs; await .logs/stdout.0; mkdir logs; await logs/stdout`))
	require.Equal(t, "before\n", r.output())
}

// emptySandbox is a command that removes all files between two lines of output.
const emptySandbox = `set -e; echo before; until test -s logs/stdout; do sleep 0.05; done; find . -mindepth 1 -delete
	echo after; `

func TestLogs_ContinueOutsideAnEmptiedFolder(t *testing.T) {
	t.Parallel()
	d := definition(emptySandbox + `until test -s ../.perigee-logs-task-1/.logs/stdout.0; do sleep 0.05; done
		yes | head -15000; test -z "$(ls -A)"`)
	d.Spec.Logs = &api.Logs{Size: 10_000, Keep: 9}
	d.Linger = api.Duration(time.Millisecond)
	r := start(t, withHooks(d, api.Hook{Name: "check", Command: "ls -A; echo end"}))
	r.await("FINISHED")
	require.Contains(t, r.file("task-1/.logs/stdout.0"), "before\nafter\ny\n", "they return at the end")
	require.Equal(t, "end\n", r.file("task-1/.logs/check/stdout.0"))
	require.NoDirExists(t, r.sandbox+"/.perigee-logs-task-1")
}

func TestLogs_ReturnToAnEmptiedSandboxAfterOtherFiles(t *testing.T) {
	t.Parallel()
	r := start(t, definition(emptySandbox+`sleep 3; test -z "$(ls -A)"; git init -q
		until test -s .logs/stdout.0; do sleep 0.05; done; test -z "$(git status --porcelain)"`))
	require.Equal(t, 0, r.exit())
	r.await("FINISHED")
	require.Equal(t, "before\nafter\n", r.file(".logs/stdout.0"))
}
