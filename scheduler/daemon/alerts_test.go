package daemon

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v4"

	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

const alertRules = "../../examples/monitoring/perigee.rules.yml"

type alert struct {
	Alert       string
	Annotations map[string]string
}

func alerts(t *testing.T) map[string]alert {
	t.Helper()
	text, err := os.ReadFile(alertRules)
	require.NoError(t, err)
	var file struct{ Groups []struct{ Rules []alert } }
	require.NoError(t, yaml.Unmarshal(text, &file))
	all := map[string]alert{}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			all[r.Alert] = r
		}
	}
	require.NotEmpty(t, all)
	return all
}

// Each alert has a heading on the page about incidents, to which its runbook_url leads. The page has no
// headings of other alerts. All links begin with the same address, so that one command can change them.
func TestAlerts_HaveRunbooks(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/operators/incidents.md")
	require.NoError(t, err)
	_, sections, found := strings.Cut(string(page), "\n## Alerts about the cluster\n")
	require.True(t, found)
	sections, _, found = strings.Cut(sections, "\n## Log messages\n")
	require.True(t, found)
	documented := map[string]bool{}
	for _, h := range regexp.MustCompile(`(?m)^### (\S+)\n\n(\S)`).FindAllStringSubmatch(sections, -1) {
		documented[h[1]] = true
	}
	all := alerts(t)
	require.ElementsMatch(t, slices.Collect(maps.Keys(all)), slices.Collect(maps.Keys(documented)),
		"alerts, and headings in docs/operators/incidents.md")
	for name, a := range all {
		require.Equal(t, "https://github.com/perigee-sched/perigee/blob/main/docs/operators/incidents.md#"+strings.ToLower(name),
			a.Annotations["runbook_url"])
		require.NotEmpty(t, a.Annotations["summary"], name)
	}
}

// healthy has the series of a cluster without problems, over 75 minutes.
var healthy = map[string]string{
	`up{job="perigee",instance="s1"}`:                                  "1x75",
	`up{job="perigee",instance="s2"}`:                                  "1x75",
	`perigee_leads{instance="s1"}`:                                     "1x75",
	`perigee_leads{instance="s2"}`:                                     "0x75",
	`perigee_knows_leader{instance="s1"}`:                              "1x75",
	`perigee_writable{instance="s1"}`:                                  "1x75",
	`perigee_mesos_subscribed{instance="s1"}`:                          "1x75",
	`perigee_mesos_subscribed{instance="s2"}`:                          "0x75",
	`perigee_mesos_response_seconds{instance="s1"}`:                    "0.4x68 30 0.4x5",
	`perigee_agents{instance="s1"}`:                                    "100x75",
	`perigee_suspect_agents{instance="s1"}`:                            "0x75",
	`perigee_refused_roles{instance="s1"}`:                             "0x75",
	`perigee_agents{instance="s2"}`:                                    "0x75",
	`perigee_epoch{instance="s1"}`:                                     "3x50 4x25",
	`perigee_clock_skew_seconds{instance="s1"}`:                        "-0.2x75",
	`perigee_api_certificate_expires_timestamp_seconds{instance="s1"}`: "1000000x75",
	`perigee_history_up{instance="s1"}`:                                "1x75",
	`perigee_history_lag_seconds{instance="s1"}`:                       "2x75",
	`perigee_history_lost_events{instance="s1"}`:                       "5x75",
	`perigee_finished_unrecorded{instance="s1"}`:                       "0x75",
	`perigee_firehose_lag_seconds{instance="s1"}`:                      "2x75",
	`perigee_firehose_expired_entries_total{instance="s1"}`:            "5x75",
	`perigee_firehose_refused_events_total{instance="s1"}`:             "0x75",
	`perigee_webhooks_failing{instance="s1"}`:                          "0x75",
	`perigee_announce_waiting_changes{instance="s1"}`:                  "0x75",
	`perigee_events_total{instance="s1",type="job.balancer_failed"}`:   "1x75",
	`perigee_quarantined{instance="s1"}`:                               "0x75",
	`perigee_core_failures_total{instance="s1"}`:                       "2x75",
	`perigee_loops_cut{instance="s1"}`:                                 "0x75",
	`perigee_queue_oldest_seconds{team="web",helped="yes"}`:            "60x75",

	`perigee_identity_needs_attention{instance="a"}`:                          "0x75",
	`perigee_identity_requests_total{result="rejected"}`:                      "0x75",
	`perigee_volume_used_bytes{job="a/prod/b",volume="v1"}`:                   "80x75",
	`perigee_volume_available_bytes{job="a/prod/b",volume="v1"}`:              "20x75",
	`perigee_repository_needs_attention{repository="ops"}`:                    "0x75",
	`perigee_job_trouble{reason="volume_unavailable",job="a/prod/b"}`:         "",
	`perigee_job_trouble{reason="down",job="web/prod/shop"}`:                  "",
	`perigee_job_trouble{reason="below_wanted",job="web/prod/shop"}`:          "",
	`perigee_job_trouble{reason="pending",job="web/prod/shop"}`:               "",
	`perigee_job_trouble{reason="recent_restarts",job="web/prod/shop"}`:       "5x75",
	`perigee_job_trouble{reason="recent_deploy_failure",job="web/prod/shop"}`: "",
	`perigee_job_trouble{reason="no_recent_success",job="web/prod/shop"}`:     "",
	`perigee_job_trouble{reason="run_failed",job="web/prod/etl"}`:             "",
	`perigee_job_trouble{reason="teardown_failed",job="web/prod/etl"}`:        "",
	`perigee_job_trouble{reason="group_failed",job="web/prod/etl"}`:           "",
	`perigee_job_trouble{reason="run_missed",job="web/prod/etl"}`:             "",
	`perigee_job_trouble{reason="run_late",job="web/prod/etl"}`:               "",
	`perigee_job_trouble{reason="source_gone",job="web/prod/etl"}`:            "",
	`perigee_job_trouble{reason="sidecar_failing",job="web/prod/etl"}`:        "",
}

// Each alert fires when it should, and no other one does.
func TestAlerts_Fire(t *testing.T) {
	t.Parallel()
	promtool := testenv.Program(t, "promtool")
	type changes map[string]string // values by the start of a series' name; "" removes it
	cases := []struct {
		changes changes
		fire    string
	}{
		{changes{}, ""},
		{changes{"up": "0x75", "perigee_": ""}, "PerigeeNobodyLeads PerigeeSchedulerDown"}, // all are down
		{changes{`perigee_leads{instance="s2"}`: "1x75"}, "PerigeeNobodyLeads"},            // two lead
		{changes{"perigee_writable": "0x75"}, "PerigeeNotWritable"},
		{changes{"perigee_mesos_subscribed": "0x75"}, "PerigeeWithoutMesos"},
		{changes{"perigee_mesos_response_seconds": "3x75"}, "PerigeeMesosSlow"},
		{changes{`perigee_agents{instance="s1"}`: "100x62 79x13"}, "PerigeeAgentsLost"},
		{changes{`perigee_agents{instance="s1"}`: "100x62 81x13"}, ""},
		{changes{`perigee_suspect_agents{instance="s1"}`: "0x62 1x13"}, "PerigeeAgentSuspect"},
		{changes{"perigee_refused_roles": "0x62 1x13"}, "PerigeeRolesRefused"},
		{changes{"perigee_knows_leader": "0x75"}, "PerigeeSchedulerCutOff"},
		{changes{"perigee_epoch": "3x25 4x5 5x5 6x5 7x35"}, "PerigeeLeaderChanges"},
		{changes{"perigee_clock_skew_seconds": "-6x75"}, "PerigeeClockSkew"},
		{changes{"perigee_api_certificate": "600000x75"}, "PerigeeCertificateExpires"},
		{changes{"perigee_history_up": "0x75"}, "PerigeeHistoryDown"},
		{changes{"perigee_history_lag_seconds": "301x75"}, "PerigeeHistoryBehind"},
		{changes{"perigee_history_lost_events": "5x50 6x25"}, "PerigeeHistoryIncomplete"},
		{changes{"perigee_finished_unrecorded": "0x50 6x25"}, "PerigeeHistoryIncomplete"},
		{changes{"perigee_firehose_lag_seconds": "301x75"}, "PerigeeFirehoseBehind"},
		{changes{"perigee_firehose_expired": "5x50 6x25"}, "PerigeeFirehoseIncomplete"},
		{changes{"perigee_firehose_refused": "0x50 6x25"}, "PerigeeFirehoseIncomplete"},
		{changes{"perigee_webhooks_failing": "0x50 1x25"}, "PerigeeWebhooksFailing"},
		{changes{"perigee_webhooks_failing": "0x62 1x13"}, ""}, // a consumer is being restarted
		{changes{"perigee_announce_waiting_changes": "1x75"}, "PerigeeServerSetsOutdated"},
		{changes{"perigee_events_total": "1x62 5x13"}, "PerigeeLoadBalancerFails"},
		{changes{"perigee_quarantined": "0x50 1x25"}, "PerigeeQuarantine"},
		{changes{"perigee_core_failures": "2x50 3x25"}, "PerigeeCoreFails"},
		{changes{"perigee_loops_cut": "0x50 1x25"}, "PerigeeJobCutOff"},
		{changes{`perigee_job_trouble{reason="down"`: "3x75"}, "ServiceDown"},
		{changes{`perigee_job_trouble{reason="below_wanted"`: "1x75"}, "ServiceLacksInstances"},
		{changes{`perigee_job_trouble{reason="recent_restarts"`: "1x62 8x13"}, "ServiceRestarts"},
		{changes{`perigee_job_trouble{reason="recent_deploy_failure"`: "_x65 1x10"}, "DeployFailed"},
		{changes{`perigee_job_trouble{reason="pending"`: "1x75"}, "TasksWait"},
		{changes{"perigee_queue_oldest_seconds": "1860x75"}, "QueueGrows"},
		{changes{`perigee_job_trouble{reason="no_recent_success"`: "94000x75"}, "CronDoesNotSucceed"},
		{changes{`perigee_job_trouble{reason="run_failed"`: "1x75"}, "RunFailed"},
		{changes{`perigee_job_trouble{reason="volume_unavailable"`: "1x75"}, "VolumeUnavailable"},
		{changes{"perigee_volume_available_bytes": "10x75"}, "VolumeAlmostFull"},
		{changes{`perigee_job_trouble{reason="group_failed"`: "1x75"}, "RunGroupFailed"},
		{changes{`perigee_job_trouble{reason="teardown_failed"`: "1x75"}, "TeardownFailed"},
		{changes{`perigee_job_trouble{reason="run_missed"`: "1x75"}, "ScheduleBehind"},
		{changes{`perigee_job_trouble{reason="run_late"`: "1x75"}, "ScheduleBehind"},
		{changes{`perigee_job_trouble{reason="sidecar_failing"`: strings.Repeat("1 stale _ ", 25)},
			"SidecarFailing"},
		{changes{`perigee_job_trouble{reason="sidecar_failing"`: "_x62 1 stale"}, ""},
		{changes{`perigee_job_trouble{reason="source_gone"`: "1x75"}, "SourceGone"},
		{changes{"perigee_identity_needs": "1x75"}, "IdentityFailing"},
		{changes{"perigee_identity_requests": "0+1x75"}, "IdentityTokensNotIssued"},
		{changes{"perigee_repository": "1x75"}, "RepositoryFailing"},
	}
	rules, err := filepath.Abs(alertRules)
	require.NoError(t, err)
	tested := map[string]bool{}
	file := map[string]any{"rule_files": []string{rules}, "evaluation_interval": "1m"}
	var tests []any
	for _, c := range cases {
		var series []any
		for name, values := range healthy {
			for _, start := range slices.Sorted(maps.Keys(c.changes)) {
				if strings.HasPrefix(name, start) {
					values = c.changes[start]
				}
			}
			if values != "" {
				series = append(series, map[string]string{"series": name, "values": values})
			}
		}
		samples := []any{}
		for _, name := range strings.Fields(c.fire) {
			tested[name] = true
			samples = append(samples, map[string]any{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
		}
		tests = append(tests, map[string]any{"name": fmt.Sprint(c.changes), "interval": "1m", "input_series": series,
			"promql_expr_test": []any{
				map[string]any{
					"expr":        `group by (alertname) (ALERTS{alertstate="firing"})`,
					"eval_time":   "70m",
					"exp_samples": samples,
				}}})
	}
	file["tests"] = tests
	require.ElementsMatch(t, slices.Collect(maps.Keys(alerts(t))), slices.Collect(maps.Keys(tested)),
		"alerts, and those tested here")
	text, err := yaml.Marshal(file)
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "alerts.yml")
	require.NoError(t, os.WriteFile(path, text, 0o600))
	cmd := exec.Command(promtool, "test", "rules", path)
	cmd.Env = append(os.Environ(), "GOGC=400") // its heap is small, and mostly garbage
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}
