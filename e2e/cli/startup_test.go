package cli

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
)

// traceHelp returns the output of `perigee --help`, with the traces that env enables in Go's runtime.
func traceHelp(t *testing.T, env ...string) string {
	cmd := e2e.BoundedCommand(t, e2e.Built.Perigee, "--help")
	cmd.Env = env
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return string(output)
}

// Every command pays for the globals of all packages, whether it uses them or not.
func TestStartup_AllocatesLittleBeforeMain(t *testing.T) {
	t.Parallel()
	const maxBytes = 6 << 20 // four fifths of it in libraries
	trace := traceHelp(t, "GODEBUG=inittrace=1")
	total := 0
	for _, match := range regexp.MustCompile(`(?m)^init .* (\d+) bytes`).FindAllStringSubmatch(trace, -1) {
		bytes, err := strconv.Atoi(match[1])
		require.NoError(t, err)
		total += bytes
	}
	require.Positive(t, total)
	require.Less(t, total, maxBytes, "initialize globals on first use, with lazyregexp or sync.OnceValue:\n%s", trace)
}

func TestStartup_CollectsNoGarbage(t *testing.T) {
	t.Parallel()
	const firstCollection = "gc 1 @"
	require.NotContains(t, traceHelp(t, "GODEBUG=gctrace=1"), firstCollection)
	require.Contains(t, traceHelp(t, "GODEBUG=gctrace=1", "GOGC=10"), firstCollection, "the user's GOGC applies")
}
