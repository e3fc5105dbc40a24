package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/dockertest"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// RequireImages skips a test if the cluster runs no container images.
func RequireImages(t *testing.T) {
	t.Helper()
	if err := CheckImages(); err != nil {
		t.Skipf("no tests of container images: %v", err)
	}
}

// RequireDocker skips a test if no Docker engine can run.
func RequireDocker(t *testing.T) {
	t.Helper()
	if err := dockertest.Check(); err != nil {
		t.Skipf("no tests of Docker: %v", err)
	}
}

// RequireMemoryLimits skips a test if agents cannot limit memory.
func RequireMemoryLimits(t *testing.T) {
	RequireImages(t)
	if !devcluster.LimitsMemory() {
		t.Skip("needs a writable memory cgroup")
	}
}

// RequireStore skips a test if there is no output store.
func (w *World) RequireStore() {
	w.Helper()
	testenv.Program(w, "minio")
	require.NotNil(w, w.Cluster.Store, "MinIO has not started")
}

// RequireRealMesos skips a test on devcluster.
func RequireRealMesos(t *testing.T) {
	t.Helper()
	if !mesostest.Enabled() {
		t.Skip("needs real Mesos: the test changes its processes, disks or flags")
	}
}
