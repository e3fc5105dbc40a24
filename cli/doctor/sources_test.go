package doctor_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/journal/journaltest"
)

func TestRun_ReportsLostSourcesWithoutAScheduler(t *testing.T) {
	t.Parallel()
	p := newInstallation(t, startMesos(t, devcluster.Options{}))
	p.options.Agents, p.settings["API_LISTEN"] = false, testport.Address(t)
	j, err := file.Open(p.dir+"/journal", file.Options{})
	require.NoError(t, err)
	journaltest.PutRecord(t, j, record.JobKey("web/prod/shop"),
		&record.Job{Key: "web/prod/shop",
			Sources: []*record.SourceCheck{{}, {Loss: "gone", Problem: "image a is gone"}}})
	report := p.report()
	require.Contains(t, report, "warning sources: web/prod/shop: image a is gone")
	require.Contains(t, report, "not checked now (no scheduler runs here)")
}
