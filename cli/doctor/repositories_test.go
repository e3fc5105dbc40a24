package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
)

func TestRepositories(t *testing.T) {
	t.Parallel()
	r := gittest.New(t)
	commit := r.Commit("one", map[string]string{"jobs/a.yaml": "a"})
	file := func(text string) string {
		path := filepath.Join(t.TempDir(), "file.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	url := r.Serve("git", "right")
	for _, test := range []struct {
		settings string
		status   Status
		message  string
	}{
		{"credentials: " + file("right"), OK, "at commit " + commit[:8]},
		{"credentials: " + file("revoked"), Warning, "rejects the credentials"},
		{"ref: gone, credentials: " + file("right"), Warning, "no branch or tag gone"},
		{"directory: jobs, credentials: " + file("right"), OK, "at commit " + commit[:8]},
		{"directory: job, credentials: " + file("right"), Warning, "has no directory job"},
		{"push_secret: /nowhere", Warning, "no such file"},
		{"credentials: 'shop/git#token'", OK, "was not contacted"},
	} {
		path := file(fmt.Sprintf("shop: {url: '%s', teams: [shop], %s}\n", url, test.settings))
		c, _, err := config.LoadServer("", []string{"PERIGEE_ACCESS_MODE=open", "PERIGEE_REPOSITORIES_FILE=" + path},
			nil)
		require.NoError(t, err)
		findings := (&doctor{Options: Options{Config: c}}).checkRepositories(t.Context())
		require.Len(t, findings, 1)
		require.Equal(t, test.status, findings[0].Status, findings)
		require.Contains(t, findings[0].Message, test.message)
	}
}

func TestRepositories_WithoutGit(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	path := filepath.Join(t.TempDir(), "file.yaml")
	require.NoError(t, os.WriteFile(path, []byte("shop: {url: 'file:///srv/shop.git', teams: [shop]}\n"), 0o600))
	c, _, err := config.LoadServer("", []string{"PERIGEE_ACCESS_MODE=open", "PERIGEE_REPOSITORIES_FILE=" + path}, nil)
	require.NoError(t, err)
	findings := (&doctor{Options: Options{Config: c}}).checkRepositories(t.Context())
	require.Len(t, findings, 1)
	require.Contains(t, fmt.Sprint(findings[0]), "install git")
}
