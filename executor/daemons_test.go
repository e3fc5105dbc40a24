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

// holdAtStart20 begins the command of a sidecar that stays up from its 20th start.
const holdAtStart20 = "printf x >> starts; grep -q 'x\\{20\\}' starts && exec sleep 1000; "

func (r *run) awaitStart20() {
	r.t.Helper()
	r.eventually("20 starts", func() bool { return r.file("starts") == strings.Repeat("x", 20) })
}

func TestDaemons_OfARestartingSidecarDoNotPileUp(t *testing.T) {
	t.Parallel()
	for _, exit := range []string{"exit 0", "exit 1"} {
		t.Run(exit, func(t *testing.T) {
			t.Parallel()
			other := startDaemon("others") + "exec sleep 1000"
			r := start(t, withSidecars(other, api.Sidecar{Command: holdAtStart20 + startDaemon("own") + exit},
				api.Sidecar{Command: other}))
			r.awaitStart20()
			r.eventually("the end of surplus daemons", func() bool { return len(r.liveDaemons("own")) <= 16 })
			started := strings.Fields(r.file("own"))
			oldest, newest := started[:1], started[len(started)-15:]
			require.Equal(t, slices.Concat(oldest, newest), r.liveDaemons("own"))
			r.eventually("the daemons of other processes", func() bool { return len(r.liveDaemons("others")) == 2 })
		})
	}
}

// A sidecar that reloads a proxy when its configuration changes does not start it again after its own crash.
func TestDaemons_OutliveTheirSidecarsExit(t *testing.T) {
	t.Parallel()
	for _, exit := range []string{"exit 0", "exit 1"} {
		t.Run(exit, func(t *testing.T) {
			t.Parallel()
			startOnce := "test -e own && " + exit + "; " + startDaemon("own") + exit
			r := start(t, withSidecars("exec sleep 1000", api.Sidecar{Command: holdAtStart20 + startOnce}))
			r.awaitStart20()
			require.Len(t, r.liveDaemons("own"), 1)
		})
	}
}

func TestDaemons_OfAnUnhealthySidecarAreKilled(t *testing.T) {
	t.Parallel()
	command := "test -e own && exec sleep 1000; " + startDaemon("own") + "exec sleep 1000"
	r := start(t, withSidecars("exec sleep 1000", api.Sidecar{Command: command, Health: untilSick()}))
	r.await("RUNNING")
	daemon := r.pid("own")
	r.write("sick", "")
	r.awaitDead(daemon)
}
