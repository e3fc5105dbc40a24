package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e/program"
)

// TutorialStep matches a code block, with its language and text, or a picture, with its name.
var TutorialStep = regexp.MustCompile("(?s)```(\\w+)\n(.*?)```|\\(pictures/(\\S+)\\)")

var statedExit = regexp.MustCompile(`# exits with (\d+)`)

// ReplayConsole runs the commands of a transcript, and compares their output with it.
func ReplayConsole(ctx context.Context, t *testing.T, dir, url, transcript string) {
	t.Helper()
	for _, exchange := range strings.Split("\n"+transcript, "\n$ ")[1:] {
		line, want, _ := strings.Cut(exchange, "\n")
		cmd := exec.CommandContext(ctx, "sh", "-c", line)
		cmd.Dir = dir
		cmd.Env = append(program.Environment(url), "PATH="+filepath.Dir(Built.Perigee)+":"+os.Getenv("PATH"))
		got, err := cmd.CombinedOutput()
		status := "0"
		if stated := statedExit.FindStringSubmatch(line); stated != nil {
			status = stated[1]
		}
		require.Equal(t, status, strconv.Itoa(cmd.ProcessState.ExitCode()), "%s: %v\n%s", line, err, got)
		pattern := strings.ReplaceAll(regexp.QuoteMeta(maskVarying(want)), "…", ".*")
		require.Regexp(t, "^"+pattern+"$", maskVarying(string(got)), line)
	}
}

// varyingOutput matches addresses, times of day, durations and IDs.
var varyingOutput = regexp.MustCompile(
	`127\.0\.0\.\d(:\d+)?|http=\d+|\d\d:\d\d:\d\d|\b\w{4}-\d{6}\b|\d{8}T\d{6}Z[\w-]*|\b([\d.]+(ms|s|m|h))+\b`)

// maskVarying replaces what differs between runs, and removes white space, because the width of columns varies too.
func maskVarying(output string) string {
	return strings.Join(strings.Fields(varyingOutput.ReplaceAllString(output, "_")), "")
}
