package daemon_test

import (
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// The page of metrics is generated from the source code. A scheduler must export the types and labels that it lists.
func TestMetricsPage_MatchesAScrape(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	page, err := os.ReadFile("../../docs/reference/metrics.md")
	require.NoError(t, err)
	var documented []string
	rows := regexp.MustCompile("(?m)^\\| `(perigee_\\w+)` \\| (\\w+) \\|([^|]*)\\|")
	for _, row := range rows.FindAllStringSubmatch(string(page), -1) {
		labels := strings.NewReplacer("`", "", ",", "").Replace(row[3])
		documented = append(documented, strings.TrimSpace(row[1]+": "+row[2]+labels))
	}

	s := beginGroupWithTaskTime(t, 1, 0)
	leader, _ := s.leader(s.all...)
	// The metrics of jobs appear with a job of their kind.
	leader.deployService("a/b/service", "1")
	small := api.Resources{CPUs: 0.01, Memory: 8 * api.MiB}
	for _, spec := range []*api.Spec{
		{Job: "a/b/needs-attention", Kind: api.KindService, Command: "true", Resources: small,
			Constraints: []string{"rack=none"}, Update: &api.Update{Deadline: api.Duration(time.Second)}},
		{Job: "a/b/cron", Kind: api.KindCron, Command: "true", Resources: small,
			Schedule: &api.Schedule{Cron: "@yearly"}},
	} {
		_, err = leader.PutJob(t.Context(), spec, client.PutOptions{})
		require.NoError(t, err)
	}
	events, err := leader.Events(t.Context(), client.EventFilter{})
	require.NoError(t, err)
	events.Close()

	exported := exportedMetricTypes(t, leader.Base())
	require.NotEmpty(t, exported)
	require.Subset(t, documented, exported)
}

// exportedMetricTypes returns "NAME: TYPE LABEL..." for each metric of a scheduler, except for those of libraries.
func exportedMetricTypes(t *testing.T, url string) (lines []string) {
	resp, err := http.Get(url + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	require.NoError(t, err)
	for name, family := range families {
		if !strings.HasPrefix(name, "perigee_") {
			continue
		}
		line := name + ": " + strings.ToLower(family.GetType().String())
		for _, label := range family.Metric[0].Label {
			line += " " + label.GetName()
		}
		lines = append(lines, line)
	}
	return lines
}
