package ui_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
	"github.com/perigee-sched/perigee/scheduler/store/journal/journaltest"
)

func TestQuarantine_IsShownAndReleased(t *testing.T) {
	t.Parallel()
	const job = "web/devel/build"
	s := newSite(t, "hush")
	s.config.Access.Mode, s.config.Access.OIDC.Issuer, s.config.Access.OIDC.ClientID = "open", "", ""
	s.restart()
	c, err := client.New("http://" + s.at)
	require.NoError(t, err)
	spec := &api.Spec{
		Job: job, Kind: api.KindBatch, Command: "true", Resources: api.Resources{CPUs: 0.1, Memory: 64 * api.MiB},
	}
	_, err = c.PutJob(t.Context(), spec, client.PutOptions{})
	require.NoError(t, err)
	s.stop()
	j, err := file.Open(s.config.Journal.Dir(), file.Options{})
	require.NoError(t, err)
	journaltest.PutRecord(t, j, record.QuarantineKey("job", job),
		&record.Quarantine{Kind: "job", Name: job, Reason: "it failed", At: 1})
	s.start()

	b := s.browse()
	at := "http://" + s.at
	for _, path := range []string{"/ui", "/ui/jobs/" + job} {
		text := b.open(at + path).text
		require.Contains(t, text, "it failed")
		require.Contains(t, text, `href="/ui/do/release?kind=job&name=web%2fdevel%2fbuild"`)
	}
	p := b.submit(at+"/ui/do/release?kind=job&name="+job, nil)
	require.Contains(t, p.text, "Released "+job+".")
	require.NotContains(t, p.text, "it failed")
}

func TestStepDown_SaysIfNobodyCanTakeOver(t *testing.T) {
	t.Parallel()
	for unreachable, want := range map[string]bool{"": false, "connection refused": true} {
		text := renderOver(t, "/ui/schedulers/do/step-down", map[string]any{
			"/v1/scheduler": api.Scheduler{},
			"/v1/schedulers": api.Page[api.Scheduler]{Items: []api.Scheduler{
				{Role: api.RoleLeader}, {Role: api.RoleStandby, Unreachable: unreachable},
			}},
		})
		require.Equal(t, want, strings.Contains(text, "No standby responds"), text)
	}
}
