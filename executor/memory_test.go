package executor_test

import (
	"os/exec"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every executor pays for the globals of all packages that it links, at each start and for as long as it runs.
func TestExecutor_AllocatesLittleBeforeMain(t *testing.T) {
	t.Parallel()
	const maxBytes = 120 << 10 // a third of it is the tables of the fast inflater
	cmd := exec.Command(plain, "--help")
	cmd.Env = []string{"GODEBUG=inittrace=1"}
	out, _ := cmd.CombinedOutput()
	require.Contains(t, string(out), "takes no arguments")
	total := 0
	for _, match := range regexp.MustCompile(`(?m)^init .* (\d+) bytes`).FindAllStringSubmatch(string(out), -1) {
		n, err := strconv.Atoi(match[1])
		require.NoError(t, err)
		total += n
	}
	require.Positive(t, total)
	require.Less(t, total, maxBytes, "initialize globals on first use, with lazyregexp or sync.OnceValue:\n%s", out)
}
