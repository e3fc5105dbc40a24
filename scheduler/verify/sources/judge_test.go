package sources

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestJudge(t *testing.T) {
	artifact, image := source{location: "https://store.test/a"}, source{location: "r.test/a", image: "r.test/a"}
	pinnedLater := image
	pinnedLater.deployedAt = 5000
	for _, c := range []struct {
		name     string
		source   source
		outcomes []Outcome
		loss     Outcome
	}{
		{"deleted", artifact, []Outcome{readable, gone}, gone},
		{"revoked after an outage", artifact, []Outcome{readable, unknown, denied}, denied},
		{"down", artifact, []Outcome{readable, unknown}, ""},
		{"never readable", artifact, []Outcome{denied, gone}, ""},
		{"expired before the first check", artifact, []Outcome{expired}, expired},
		{"deleted, then down", artifact, []Outcome{readable, gone, unknown}, gone},
		{"restored", artifact, []Outcome{readable, gone, readable}, ""},
		{"grant removed", artifact, []Outcome{notGranted}, notGranted},
		{"granted again while down", artifact, []Outcome{notGranted, unknown}, ""},
		{"image deleted before the first check", image, []Outcome{gone}, gone},
		{"image pushed again for another job", pinnedLater, []Outcome{gone}, ""},
	} {
		var check *record.SourceCheck
		for i, outcome := range c.outcomes { // each from another leader
			r := result{outcome: outcome, at: time.Unix(int64(i+1), 0), wasReadable: outcome == readable}
			check = judge(c.source, check, r)
			require.Same(t, check, judge(c.source, check, r), "%s: a result is written once", c.name)
		}
		require.EqualValues(t, c.loss, check.Loss, c.name)
	}
}
