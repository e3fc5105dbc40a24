package executor_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// startDaemon returns a command that starts a daemon, and waits until that has added its PID to a file. The daemon
// exits with the test's sandbox, since the harness does not kill other sessions.
func startDaemon(file string) string {
	return `(setsid sh -c 'echo $$ >> ` + file + `; while test -e ` + file + `; do sleep 1; done' >/dev/null 2>&1 &
		until grep -qsx $! ` + file + `; do sleep 0.01; done); `
}

// liveDaemons returns the running processes of those that a file lists.
func (r *run) liveDaemons(file string) []string {
	return slices.DeleteFunc(strings.Fields(r.file(file)), func(field string) bool {
		pid, err := strconv.Atoi(field)
		return err != nil || !isAlive(pid)
	})
}

func TestDaemons_OfARestartingSidecarDoNotPileUp(t *testing.T) {
	t.Parallel()
	const holdAtStart20 = "printf x >> starts; grep -q 'x\\{20\\}' starts && exec sleep 1000; "
	for name, test := range map[string]struct {
		command string
		want    int
	}{
		"it fails":          {startDaemon("own") + "exit 1", 0},
		"it succeeds":       {startDaemon("own") + "exit 0", 16},
		"it keeps one up":   {"test -e own && exit 0; " + startDaemon("own") + "exit 0", 1},
		"later starts fail": {"test -e own && exit 1; " + startDaemon("own") + "exit 0", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			other := startDaemon("others") + "exec sleep 1000"
			r := start(t, withSidecars(other, api.Sidecar{Command: holdAtStart20 + test.command},
				api.Sidecar{Command: other}))
			r.eventually("20 starts", func() bool { return r.file("starts") == strings.Repeat("x", 20) })
			require.Len(t, r.liveDaemons("own"), test.want)
			r.eventually("the daemons of other processes", func() bool { return len(r.liveDaemons("others")) == 2 })
		})
	}
}
