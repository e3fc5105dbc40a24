package restore

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestRun_WarnsOfAnOldVersionOnUpgradedVolumes(t *testing.T) {
	t.Parallel()
	backup, later := newBusyWorld(t), newBusyWorld(t)
	deploy := func(job string) {
		later.put(record.JobKey(job), &record.Job{Key: job, Deploy: 2, LastDeploy: 2, Stable: 2})
		later.put(record.DeployKey(job, 2), &record.Deploy{Job: job, Number: 2, Digest: "newer"})
	}
	deploy(loadJob)
	require.Empty(t, backup.previewWarnings(later), "it has no volumes")
	deploy(dbJob)
	require.Regexp(t, "start their old version.*: shop/prod/db[.]", backup.previewWarnings(later))
	require.Contains(t, backup.previewWarnings(nil), "start their old version")
}
