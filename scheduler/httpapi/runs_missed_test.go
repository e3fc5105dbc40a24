package httpapi_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// dueSoon returns a full hour that is at least an hour away.
func dueSoon() time.Time { return time.Now().UTC().Truncate(time.Hour).Add(2 * time.Hour) }

// dailyCron returns a job that is due at the time of dueSoon.
func dailyCron(moreScheduleFields string) string {
	return fmt.Sprintf(`{"job":%q,"kind":"cron","schedule":{"cron":"0 %d * * *"%s},%s"./report"}`,
		dailyJob, dueSoon().Hour(), moreScheduleFields, taskFields)
}

func TestMissed_AnOutageSkipsNoDailyRunUnlessTheJobSaysSo(t *testing.T) {
	for fields, want := range map[string]string{
		"": "active", `,"missed":"skip"`: "missed", `,"deadline":"1m"`: "missed",
		`,"deadline":"1m","missed":"once"`: "active",
	} {
		bubble.RunSubtest(t, fields, func(t *testing.T) {
			w := begin(t)
			w.put(dailyJob, dailyCron(""))
			require.Equal(t, fields != "", w.put(dailyJob, dailyCron(fields)).Changed)
			shown, err := json.Marshal(read[api.Job](w, "/v1/jobs/"+dailyJob).Spec)
			require.NoError(t, err)
			require.False(t, w.put(dailyJob, string(shown)).Changed, "the spec that the API shows means the same")

			w.stop()
			bubble.Advance(time.Until(dueSoon()) + 65*time.Second)
			w = beginOn(t, w.storage)
			runs := read[api.Page[api.Run]](w, "/v1/jobs/"+dailyJob+"/runs").Items
			require.Len(t, runs, 1)
			require.EqualValues(t, want, runs[0].State)
		})
	}
}

func TestMissed_APauseOfACronIsShownAndNeedsNoAttention(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		w := begin(t)
		w.put(dailyJob, dailyCron(""))
		w.mustCLI("", "pause", dailyJob)
		bubble.Advance(27 * time.Hour)
		w.mustCLI("", "resume", dailyJob)
		runs := read[api.Page[api.Run]](w, "/v1/jobs/"+dailyJob+"/runs").Items
		require.Len(t, runs, 1)
		require.EqualValues(t, "skipped", runs[0].State)
		require.Equal(t, 2, runs[0].Missed)
		for _, command := range [][]string{{"run", "list", dailyJob}, {"status", dailyJob}} {
			require.Contains(t, w.mustCLI("", command...), "the job was paused, which skipped these 2 runs")
		}
		require.Empty(t, w.attention(dailyJob))
	})
}
