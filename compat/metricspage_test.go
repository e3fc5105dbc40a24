package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The page of metrics is generated from the source code. A scheduler must export the types and labels that it lists.
func TestMetricsPage_MatchesAScrape(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../docs/reference/metrics.md")
	require.NoError(t, err)
	var documented []string
	rows := regexp.MustCompile("(?m)^\\| `(perigee_\\w+)` \\| (\\w+) \\|([^|]*)\\|")
	for _, row := range rows.FindAllStringSubmatch(string(page), -1) {
		labels := strings.NewReplacer("`", "", ",", "").Replace(row[3])
		documented = append(documented, strings.TrimSpace(row[1]+": "+row[2]+labels))
	}
	exported, err := scrapeMetrics(busyScheduler(t))
	require.NoError(t, err)
	require.NotEmpty(t, exported)
	require.Subset(t, documented, exported)
}
