package health

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

// reportsOf evaluates one result per second, and returns the time, health and failures of all reports.
func reportsOf(e *Evaluator, results string) (reports []string) {
	for i, r := range results {
		result := Result{}
		if r == '-' {
			result.Err = errors.New("refused")
		}
		v := e.Observe(time.Duration(i)*time.Second, result)
		if v.ReportHealth || v.ReportCheck {
			reports = append(reports, fmt.Sprintf("%ds %t %d%s", i, v.Healthy, v.Failures, v.FailReason))
		}
	}
	return reports
}

func TestEvaluator_ReportsToleratedFailures(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"0s true 0", "1s true 1", "11s true 11", "31s true 31", "71s true 71", "101s true 0"},
		reportsOf(NewEvaluator(api.Health{Failures: 1000}, 1), "+"+strings.Repeat("-", 100)+"+++"))
}

func TestEvaluator_ReadinessNeverFailsTheTask(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"3s false 4", "13s false 14", "33s false 34", "73s false 74",
		"101s true 0", "102s true 1", "104s false 3", "106s false 0", "107s true 0"},
		reportsOf(NewReadinessEvaluator(api.Health{}, 2), strings.Repeat("-", 100)+"++----+++"))
}

func TestEvaluator_BoundsFlappingAndReportsTheFinalState(t *testing.T) {
	t.Parallel()
	for seconds := 3600; seconds < 3660; seconds += 2 {
		flapping := strings.Repeat("-+", seconds/2)
		tokens, recovery := flapBurst+seconds/30+1, strings.Repeat("+", 30)

		reports := reportsOf(NewEvaluator(api.Health{}, 1), flapping+recovery)
		require.LessOrEqual(t, len(reports), 2*tokens)
		require.Contains(t, reports[len(reports)-1], "true 0")

		reports = reportsOf(NewReadinessEvaluator(api.Health{Failures: 1}, 1), flapping+recovery)
		require.LessOrEqual(t, len(reports), 4*tokens)
		require.Contains(t, reports[len(reports)-1], "true 0")

		reports = reportsOf(NewReadinessEvaluator(api.Health{Failures: 1}, 1), flapping+"-")
		require.Contains(t, reports[len(reports)-1], "false", "becoming unready is never delayed")
	}
}
