package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestWrite_GivesEachJobAFileOfItsOwn(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 63)
	var jobs []*Job
	for from, name := range map[string]string{"1": "a/b-c/d", "2": "a-b/c/d", "3": "a/b/" + long, "4": "a/b/" + long} {
		jobs = append(jobs, &Job{
			From: from,
			Spec: &api.Spec{
				Job:       name,
				Kind:      api.KindBatch,
				Command:   "./" + from,
				Resources: api.Resources{CPUs: 1, Memory: api.MiB},
			},
		})
	}
	DeduplicateNames(jobs)
	dir := t.TempDir()
	open, err := Write(dir, "the old one", jobs)
	require.NoError(t, err)
	require.Equal(t, 1, open)
	for path, command := range map[string]string{
		"a-b-c-d.yaml":                "./2",
		"a-b-c-d-2.yaml":              "./1",
		"a-b-" + long + ".yaml":       "./3",
		"a-b-" + long[2:] + "-2.yaml": "./4",
	} {
		text, err := os.ReadFile(filepath.Join(dir, path))
		require.NoError(t, err)
		require.Contains(t, string(text), "command: "+command+"\n", path)
	}
}

func TestWrite_KeepsVariables(t *testing.T) {
	t.Parallel()
	hash := Variable("profile.GitHash")
	dir := t.TempDir()
	open, err := Write(dir, "the old one", []*Job{
		{
			Spec: &api.Spec{
				Job:       "a/b/c",
				Kind:      api.KindBatch,
				Command:   "./c-" + hash + ".pex ${other}",
				Resources: api.Resources{CPUs: 1, Memory: api.MiB},
			},
		},
	})
	require.NoError(t, err)
	require.Zero(t, open, "the file says what was read")
	text, err := os.ReadFile(filepath.Join(dir, "a-b-c.yaml"))
	require.NoError(t, err)
	require.Equal(t, `job: a/b/c
kind: batch
variables:
  profile_githash:
    required: true
command: ./c-${profile_githash}.pex $${other}
resources:
  cpus: 1
  memory: 1MiB
`, string(text))
}

func TestWrite_OneJob(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "jobs")
	_, err := Write(dir, "the old one", []*Job{{Spec: &api.Spec{
		Job: "a/b/c", Kind: api.KindBatch, Command: "true", Resources: api.Resources{CPUs: 1, Memory: api.MiB},
	}}})
	require.NoError(t, err)
	require.NoDirExists(t, filepath.Join(dir, "templates"))
	report, err := os.ReadFile(filepath.Join(dir, reportFile))
	require.NoError(t, err)
	require.Contains(t, string(report), "1 job. 0 need attention")
}

func TestWrite_NamesSortByRank(t *testing.T) {
	t.Parallel()
	var jobs []*Job
	for _, rank := range []int{2, 11, 100} {
		jobs = append(jobs, &Job{Rank: rank, Spec: &api.Spec{Job: fmt.Sprint("a/b/c", rank), Kind: api.KindBatch}})
	}
	_, err := Write(t.TempDir(), "the old one", jobs)
	require.NoError(t, err)
	require.IsIncreasing(t, []string{jobs[0].File, jobs[1].File, jobs[2].File})
}

func TestWrite_PutsTheChecksumSuffixBeforeTheQuery(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	spec := &api.Spec{Job: "a/b/c", Artifacts: []api.Artifact{{URI: "https://example.com/a.tgz?ref=main"}}}
	_, err := Write(dir, "the old one", []*Job{{Spec: spec}})
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(dir, "a-b-c.yaml"))
	require.NoError(t, err)
	require.Contains(t, string(text), "https://example.com/a.tgz.sha256?ref=main")
}
