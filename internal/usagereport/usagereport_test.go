package usagereport

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
)

func TestCSVAndGaps(t *testing.T) {
	from := time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)
	totals := &api.UsageTotals{
		Period: api.UsagePeriod{From: from, To: from.AddDate(0, 1, 0), Since: new(from.Add(time.Hour)),
			Missing: api.Duration(30 * time.Minute)},
		Items: []api.UsageTotal{
			{Team: "web", Job: "web/prod/shop", TaskHours: 2, Measured: 0.5,
				Used:      &api.ResourceHours{CPUHours: 0.000001},
				Requested: api.ResourceHours{CPUHours: 12345678, GiBHours: 4}},
			{Team: "=1+1", Job: "@a,b", Removed: true},
		},
	}
	var b strings.Builder
	require.NoError(t, WriteCSV(&b, totals))
	const period = "2026-11-01T00:00:00Z,2026-12-01T00:00:00Z,1.5"
	require.Equal(t, []string{
		"web,web/prod/shop,false," + period + ",2,12345678,0.000001,4,0,0.5",
		`'=1+1,"'@a,b",true,` + period + ",0,0,,0,,0", "",
	}, strings.Split(b.String(), "\n")[1:])
	require.Equal(t, "Nothing in this period is recorded before 2026-11-01 01:00 UTC. "+
		"The totals leave out 30m for which no usage is recorded.", Gaps(totals.Period, time.UTC))
	require.Empty(t, Gaps(api.UsagePeriod{From: from, Since: &from}, time.UTC))
}

func TestHours(t *testing.T) {
	for n, want := range map[float64]string{
		0: "0", 0.00001: "<0.0001", 0.01234: "0.0123", 1.5: "1.50", 4321.6: "4322",
	} {
		require.Equal(t, want, Hours(n))
	}
}

func TestAsText_GuardsOnlyNamesThatASpreadsheetWouldChange(t *testing.T) {
	for _, team := range []string{"007", "1e5", "dec-1", "march1", "1-2", "2026-01-02", "3-sep", "1234567890123456"} {
		require.Equal(t, "'"+team, asText(team))
	}
	for _, team := range []string{"web", "4711", "0", "marketing-1", "may", "007/prod/web"} {
		require.Equal(t, team, asText(team))
	}
}
