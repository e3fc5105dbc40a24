package runs

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// The example's CI engine tests a commit, and some of its tests fail.
func TestExample_CI(t *testing.T) {
	testenv.Program(t, "git")
	testenv.Program(t, "curl")
	w := e2e.Begin(t)
	w.RequireStore()
	const job = "ci/devel/test"
	repository := filepath.Join(t.TempDir(), "repository")
	store, err := os.MkdirTemp("", "perigee-ci-") // tasks of any user read it
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(store) })
	require.NoError(t, os.Chmod(store, 0o755))
	run := func(dir, name string, args ...string) (code int, output string) {
		c := exec.CommandContext(w.Ctx, filepath.Join(e2e.Built.Examples, "ci", name), args...)
		c.Dir = dir
		c.Env = append(program.Environment(w.URL), "PATH="+filepath.Dir(e2e.Built.Perigee)+":/usr/bin:/bin",
			"PERIGEE_API="+w.URL, "CI_STORE="+store)
		out, err := c.CombinedOutput()
		if err != nil {
			require.ErrorAs(t, err, new(*exec.ExitError), "%s", out)
		}
		return c.ProcessState.ExitCode(), string(out)
	}
	w.Must("quota", "set", "ci", "--other", "cpus=6") // leaves capacity for other tests
	code, output := run("", "demo", repository, "50")
	require.Zero(t, code, output)
	t.Cleanup(func() {
		w.CLI("job", "remove", job, "--yes")
		w.CLI("quota", "remove", "ci")
	})

	code, output = run(repository, "ci", "HEAD")
	require.Equal(t, 1, code, output)
	require.Equal(t, 1, strings.Count(output, "its last line on stderr: expected 4, got 5"), output)
	require.Contains(t, output, "test=tests/test-42 ")
	require.Contains(t, output, "1 of 50 runs of "+job+" did not succeed")
	build := strings.Fields(output)[1]

	code, output = run(filepath.Join(repository, "tests"), "ci", "HEAD")
	require.Equal(t, 1, code, output)
	require.Contains(t, output, "1 of 50 runs of "+job, "a build counts what an earlier one of the same commit ran")

	code, output = run(repository, "ci", "--again", build)
	require.Equal(t, 1, code, output)
	page, err := w.Runs(w.Ctx, job, client.RunFilter{Group: build, Limit: 1000})
	require.NoError(t, err)
	require.Len(t, page.Items, 51, "only the failures were repeated")

	resp, err := http.Get(w.URL + "/ui/jobs/" + job + "/runs?state=skipped&group=" + build)
	require.NoError(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Contains(t, string(text), "No run matches.")

	code, output = run(repository, "ci", "no-such-branch")
	require.Equal(t, 2, code, output)
	require.Contains(t, output, "this repository has no commit no-such-branch")
}
