package executor_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

func TestMachineFault_IsOnlyADiskErrorBeforeAnyProcess(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	large := make([]byte, 2<<20)
	for name, c := range map[string]struct {
		task           *api.Definition
		isMachineFault bool
	}{
		"no room for an artifact": {
			withArtifact("true", api.Artifact{URI: serve(t, content(large)).URL + "/x", SHA256: digest(large)}), true},
		"a missing artifact":     {withArtifact("true", api.Artifact{URI: "file:///no/such/file"}), false},
		"the job fills the disk": {definition("head -c 2000000 /dev/zero >x"), false},
	} {
		disk := publicTempDir(t)
		require.NoError(t, syscall.Mount("tmpfs", disk, "tmpfs", 0, "mode=755,size=1m"))
		t.Cleanup(func() { require.NoError(t, syscall.Unmount(disk, syscall.MNT_DETACH)) })
		r := start(t, c.task, option{parent: disk})
		require.Equal(t, c.isMachineFault, r.await("FAILED").report.MachineFault, name)
	}
}
