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

// The instances that the backup's deploy has yet to reach restart on the stable version.
func TestRun_WarnsOfAnOldVersionIfTheBackupHasAnUnfinishedDeploy(t *testing.T) {
	t.Parallel()
	withStable := func(stable uint32) *world {
		w := newBusyWorld(t)
		w.put(record.JobKey(dbJob), &record.Job{Key: dbJob, Deploy: 2, LastDeploy: 2, Stable: stable})
		spec := []byte(`{"job":"` + dbJob + `","kind":"service","command":"newer"}`)
		w.put(record.DeployKey(dbJob, 2), &record.Deploy{Job: dbJob, Number: 2, Spec: spec, Digest: "newer"})
		return w
	}
	require.Regexp(t, "start their old version.*: shop/prod/db[.]", withStable(1).previewWarnings(withStable(2)))
	require.Empty(t, withStable(2).previewWarnings(withStable(2)))
}
