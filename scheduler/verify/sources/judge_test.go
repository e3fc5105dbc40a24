package sources

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/probe"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestJudge(t *testing.T) {
	artifact, image := source{location: "https://store.test/a"}, source{location: "r.test/a", image: "r.test/a"}
	pinnedLater := image
	pinnedLater.deployedAt = 5000
	for _, c := range []struct {
		name     string
		source   source
		outcomes []probe.Outcome
		loss     probe.Outcome
	}{
		{"deleted", artifact, []probe.Outcome{probe.Readable, probe.Gone}, probe.Gone},
		{"revoked after an outage", artifact, []probe.Outcome{probe.Readable, probe.Unknown, probe.Denied}, probe.Denied},
		{"down", artifact, []probe.Outcome{probe.Readable, probe.Unknown}, ""},
		{"never readable", artifact, []probe.Outcome{probe.Denied, probe.Gone}, ""},
		{"expired before the first check", artifact, []probe.Outcome{probe.Expired}, probe.Expired},
		{"deleted, then down", artifact, []probe.Outcome{probe.Readable, probe.Gone, probe.Unknown}, probe.Gone},
		{"restored", artifact, []probe.Outcome{probe.Readable, probe.Gone, probe.Readable}, ""},
		{"grant removed", artifact, []probe.Outcome{probe.NotGranted}, probe.NotGranted},
		{"granted again while down", artifact, []probe.Outcome{probe.NotGranted, probe.Unknown}, ""},
		{"image deleted before the first check", image, []probe.Outcome{probe.Gone}, probe.Gone},
		{"image pushed again for another job", pinnedLater, []probe.Outcome{probe.Gone}, ""},
	} {
		var check *record.SourceCheck
		for i, outcome := range c.outcomes { // each from another leader
			r := result{Result: probe.Result{Outcome: outcome}, at: time.Unix(int64(i+1), 0), wasReadable: outcome == probe.Readable}
			check = judge(c.source, check, r)
			require.Same(t, check, judge(c.source, check, r), "%s: a result is written once", c.name)
		}
		require.EqualValues(t, c.loss, check.Loss, c.name)
	}
}
