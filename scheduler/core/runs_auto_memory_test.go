package core

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestAutoMemory_FailuresOnlyRaiseTheEstimate(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.play("lead", `put {"job":"ci/prod/test","kind":"batch","resources":{"cpus":1,"memory":"1GiB"},"auto_memory":{}}`)
	launch := regexp.MustCompile(`LAUNCH (\S+) .* mem (\d+) `)
	// runUntil ends a new run with an update, and returns the MiB that the run had.
	runUntil := func(update string) string {
		out := w.play("run ci/prod/test", "offer a1 cpus=4 mem=8192")
		match := launch.FindStringSubmatch(out)
		require.NotNil(t, match, out)
		w.play("update " + match[1] + " " + update)
		return match[2]
	}
	const earlyFailure = "FAILED exit=1 used=5 exited with status 1"

	require.Equal(t, "1024", runUntil(earlyFailure))
	require.Equal(t, "1024", runUntil("FINISHED used=400"), "after a first run that failed early")
	for range 6 {
		require.Equal(t, "512", runUntil(earlyFailure), "while the build is broken")
	}
	require.Equal(t, "512", runUntil("FAILED exit=1 used=500 exited with status 1"))
	require.Equal(t, "640", runUntil("FINISHED used=400"), "after a failure that used more than expected")
}

func TestAutoMemory_RunningOutOfMemoryDoesNotLowerTheEstimate(t *testing.T) {
	t.Parallel()
	const run, offer = "run ci/prod/test", "offer a1 cpus=4 mem=8192"
	const outOfMemory = " FAILED by=agent reason=CONTAINER_LIMITATION_MEMORY Memory limit exceeded"
	w := newWorld(t)
	w.play("lead", `put {"job":"ci/prod/test","kind":"batch","resources":{"cpus":1,"memory":"1GiB"},"auto_memory":{}}`)
	w.play(run, run, offer, "update abcd-000002 FINISHED used=100")
	w.play(run, offer, "update abcd-000006"+outOfMemory)
	require.Contains(t, w.play(offer), " mem 256 ")

	w.play("update abcd-000004 FINISHED used=800", "update abcd-000007"+outOfMemory)
	require.Contains(t, w.play(run, offer), " mem 1024 ")
}

// autoMemoryWorld has a job with `memory: auto`, and plays its runs one at a time.
type autoMemoryWorld struct {
	*world
	t     *testing.T
	offer string
}

func newAutoMemoryWorld(t *testing.T, agentMiB string) autoMemoryWorld {
	w := newWorld(t)
	w.play("lead", "agents a1 cpus=4 mem="+agentMiB,
		`put {"job":"ci/prod/test","kind":"batch","resources":{"cpus":1,"memory":"1GiB"},"auto_memory":{}}`)
	return autoMemoryWorld{w, t, "offer a1 cpus=4 mem=" + agentMiB}
}

// run plays a run that needs some MiB. It returns the MiB of each attempt, and whether the run has succeeded.
func (w autoMemoryWorld) run(needs int) (attempts []int, succeeded bool) {
	w.play("run ci/prod/test")
	for {
		out := w.play(w.offer)
		launch := regexp.MustCompile(`LAUNCH (\S+) .* mem (\d+) `).FindStringSubmatch(out)
		require.NotNil(w.t, launch, "after attempts with %v MiB: %s", attempts, w.play("pending"))
		memory, err := strconv.Atoi(launch[2])
		require.NoError(w.t, err)
		attempts = append(attempts, memory)
		if memory >= needs {
			w.play(fmt.Sprintf("update %s FINISHED used=%d", launch[1], needs))
			return attempts, true
		}
		out = w.play("update " + launch[1] + " FAILED by=agent reason=CONTAINER_LIMITATION_MEMORY Limit exceeded")
		if strings.Contains(out, "run.failed") {
			return attempts, false
		}
	}
}

func TestAutoMemory_StaysWithinTheLargestAgent(t *testing.T) {
	t.Parallel()
	w := newAutoMemoryWorld(t, "1900")
	attempts, succeeded := w.run(1700)
	require.Equal(t, []int{1024, 1792}, attempts, "twice as much does not fit")
	require.True(t, succeeded)

	attempts, succeeded = w.run(5000)
	require.Equal(t, []int{1792}, attempts, "neither the margin nor a retry fits")
	require.False(t, succeeded)

	w.play("agents a1 cpus=4 mem=1900; a2 cpus=4 mem=8192")
	w.offer = "offer a2 cpus=4 mem=8192"
	attempts, succeeded = w.run(5000)
	require.Equal(t, []int{2560, 5120}, attempts, "with a larger agent")
	require.True(t, succeeded)
}

func TestAutoMemory_StaysWithinTheQuota(t *testing.T) {
	t.Parallel()
	w := newAutoMemoryWorld(t, "16384")
	limit := &record.Allowance{Memory: new(int64(1900 * 1000))}
	w.request(SetQuota{Team: "ci", Production: limit, Other: limit})
	attempts, succeeded := w.run(1700)
	require.Equal(t, []int{1024, 1792}, attempts)
	require.True(t, succeeded)
}

const smallAndLargeAgent = "agents a1 cpus=4 mem=1200; a2 cpus=4 mem=8192"

func TestAutoMemory_RetriesOnALargeAgentThatIsHeld(t *testing.T) {
	t.Parallel()
	w := newAutoMemoryWorld(t, "1200")
	w.play(smallAndLargeAgent)
	w.request(HoldAgents{Hosts: []string{"host-a2"}, Drain: true})
	out := w.play("run ci/prod/test", w.offer)
	task := regexp.MustCompile(`LAUNCH (\S+) `).FindStringSubmatch(out)[1]
	out = w.play("update " + task + " FAILED by=agent reason=CONTAINER_LIMITATION_MEMORY Limit exceeded")
	require.Contains(t, out, "run.more_memory")

	w.request(ReleaseAgents{Hosts: []string{"host-a2"}})
	require.Contains(t, w.play("offer a2 cpus=4 mem=8192"), " mem 2048 ")
}

func TestAutoMemory_AwaitsTheAgentThatEarlierRunsHaveNeeded(t *testing.T) {
	t.Parallel()
	w := newAutoMemoryWorld(t, "1200")
	w.play(smallAndLargeAgent)
	const largeOffer = "offer a2 cpus=4 mem=8192"
	w.offer = largeOffer
	_, succeeded := w.run(2000)
	require.True(t, succeeded)

	w.play("agents a1 cpus=4 mem=1200") // the large one is switched off
	require.NotContains(t, w.play("run ci/prod/test", "offer a1 cpus=4 mem=1200"), "LAUNCH")
	require.Contains(t, w.play(smallAndLargeAgent, largeOffer), " mem 2560 ")
}
