package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// runStates returns the states of a job's runs, newest first.
func (w *world) runStates(job string) (states []string) {
	for _, r := range read[api.Page[api.Run]](w, "/v1/jobs/"+job+"/runs").Items {
		states = append(states, r.State)
	}
	return states
}

func TestMissed_NoLateRunDisplacesOneOnTime(t *testing.T) {
	bubble.Run(t, testMissed_NoLateRunDisplacesOneOnTime)
}
func testMissed_NoLateRunDisplacesOneOnTime(t *testing.T) {
	w := begin(t)
	w.put(dailyJob, `{"kind":"cron","schedule":{"cron":"0 * * * *"},`+smallTask+`}`)
	w.stop()
	bubble.Advance(time.Until(dueSoon()) + 30*time.Second)
	w = beginOn(t, w.storage)
	w.awaitRunning(dailyJob, 1)
	require.Equal(t, []string{"active", "missed"}, w.runStates(dailyJob))
}

func TestMissed_ADeployWithoutMesosLosesNoRun(t *testing.T) {
	bubble.Run(t, testMissed_ADeployWithoutMesosLosesNoRun)
}
func testMissed_ADeployWithoutMesosLosesNoRun(t *testing.T) {
	w := begin(t)
	spec := dailyCron("")
	w.put(dailyJob, spec)
	w.deliver(core.Disconnected{})
	bubble.Advance(time.Until(dueSoon()) + 20*time.Minute)
	w.put(dailyJob, strings.Replace(spec, "./report", "./fixed", 1))
	w = w.restart()
	w.awaitRunning(dailyJob, 1)
}

func TestLostDates_OfAWorkflowThatWasOffStartNoRun(t *testing.T) {
	bubble.Run(t, testLostDates_OfAWorkflowThatWasOffStartNoRun)
}
func testLostDates_OfAWorkflowThatWasOffStartNoRun(t *testing.T) {
	const tasks = `"tasks":{"load":{` + smallTask + `}}`
	daily := fmt.Sprintf(`{"kind":"workflow","schedule":{"cron":"0 %d * * *"},%s}`, dueSoon().Hour(), tasks)
	w := begin(t, withHistory)
	w.put(yearlyJob, yearlySpec)
	w.backfillYears(2010, 0)
	_, err := w.PauseJob(ctx, yearlyJob, "", client.WriteOptions{})
	require.NoError(t, err)
	require.Contains(t, strings.Join(w.put(yearlyJob, daily).Warnings, "\n"), "they count as missed")
	_, err = w.ResumeJob(ctx, yearlyJob, client.WriteOptions{})
	require.NoError(t, err)
	require.Equal(t, []string{"missed", "succeeded"}, w.runStates(yearlyJob))

	w.put(yearlyJob, `{"kind":"workflow",`+tasks+`}`)
	w.stop()
	w.closeHistory()
	bubble.Advance(20 * 24 * time.Hour)
	w = beginOn(t, w.storage)
	require.Contains(t, strings.Join(w.put(yearlyJob, daily).Warnings, "\n"), "--split")
	require.Equal(t, []string{"missed", "succeeded"}, w.runStates(yearlyJob))
}

func TestAttention_AHungCleanupOfAReplacedRun(t *testing.T) {
	bubble.Run(t, testAttention_AHungCleanupOfAReplacedRun)
}
func testAttention_AHungCleanupOfAReplacedRun(t *testing.T) {
	w := begin(t)
	w.put(yearlyJob, `{"kind":"workflow","schedule":{"cron":"0 * * * *","overlap":"replace"},"tasks":{"load":{`+
		smallTask+`},"mail":{"needs":["load"],"when":"ended",`+smallTask+`}}}`)
	bubble.Advance(time.Until(dueSoon()) + time.Minute)
	w.awaitRunning(yearlyJob+"--mail", 1)
	require.Empty(t, w.attention(yearlyJob))
	bubble.Advance(time.Hour)
	require.Contains(t, w.attention(yearlyJob)[0].Message, "a replaced run is still cleaning up")
}
