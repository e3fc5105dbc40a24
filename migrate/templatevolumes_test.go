package migrate

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestWrite_KeepsVolumesInEachJobFile(t *testing.T) {
	t.Parallel()
	var jobs []*Job
	for _, name := range []string{"a", "b", "c"} {
		s := &api.Spec{Job: "shop/prod/" + name, Kind: api.KindService, Command: "serve",
			Volumes: []api.Volume{{Name: "data", Path: "data", Size: api.GiB}}}
		s.Resources.CPUs, s.Resources.Memory = 1, api.GiB
		jobs = append(jobs, &Job{From: name, Spec: s})
	}
	dir := t.TempDir()
	_, err := Write(dir, "a test", jobs)
	require.NoError(t, err)
	text, err := os.ReadFile(filepath.Join(dir, jobs[0].File))
	require.NoError(t, err)
	require.Contains(t, string(text), "volumes:")
}
