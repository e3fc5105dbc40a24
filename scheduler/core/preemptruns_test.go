package core

import (
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	productionCron = "shop/prod/report"
	develFiller    = "lab/devel/filler"
)

func TestPreempt_BeforeTheScheduleReplacesARun(t *testing.T) {
	t.Parallel()
	for overlap, wait := range map[string]int{"replace": 30, "queue": 60} {
		t.Run(overlap, func(t *testing.T) {
			c := parallelCluster(t, 1)
			c.must(c.service(develFiller, 15, onFirst))
			c.submit(c.put("cron", productionCron, 4, onFirst,
				`"schedule":{"cron":"* * * * *","overlap":"`+overlap+`"}`))
			j := c.core.jobByKey[productionCron]
			c.run(int(j.nextInstant-c.core.wall())/1000 + wait - 5)
			require.Len(t, c.ready(develFiller), 1)
			c.run(15)
			require.Empty(t, c.ready(develFiller))
			require.Equal(t, taskRunning, j.runs.oldest.task.rec.State)
		})
	}
}
