package singularity

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestS3Artifacts(t *testing.T) {
	t.Parallel()
	j := translate(t, worker, `{"customExecutorCmd": "singularity-executor", "executorData": {"cmd": "./run",
		"s3Artifacts": [{"filename": "a.tar.gz", "s3Bucket": "builds", "s3ObjectKey": "shop/build #1",
		"targetFolderRelativeToTask": "app"}]}}`)
	require.Equal(t, []api.Artifact{{URI: "s3://builds/shop/build%20%231", Name: "a.tar.gz", Unpack: new(false)}},
		j.Spec.Artifacts)
	require.Contains(t, j.Spec.Setup[0], "tar -xzf")
	require.Contains(t, j.Spec.Command, "app")
}
