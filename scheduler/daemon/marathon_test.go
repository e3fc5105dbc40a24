package daemon_test

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

func (p *process) marathon(method, path, authorization string) *http.Response {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.Context(), bubble.Timeout)
	p.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, method, p.Base()+"/marathon"+path, nil)
	require.NoError(p, err)
	req.Header.Set("Authorization", authorization)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(p, err)
	return resp
}

// marathonApps returns the status, each app with its number of tasks, and the jobs with problems.
func (p *process) marathonApps(authorization string) string {
	resp := p.marathon("GET", "/v2/apps/?embed=apps.tasks", authorization)
	defer resp.Body.Close()
	var list struct {
		Apps []struct {
			ID    string
			Tasks []any
		}
		PerigeeProblems []struct{ Job string }
	}
	_ = json.NewDecoder(resp.Body).Decode(&list) // errors may be plain text
	text := fmt.Sprint(resp.StatusCode)
	for _, a := range list.Apps {
		text += fmt.Sprintf(" %s:%d", a.ID, len(a.Tasks))
	}
	for _, problem := range list.PerigeeProblems {
		text += " !" + problem.Job
	}
	return text
}

func (p *process) awaitMarathonApps(authorization, want string) {
	p.Helper()
	p.eventually("the apps are "+want, func() bool { return p.marathonApps(authorization) == want })
}

// withOldMarathon merges a Marathon that has no leader while down is set.
func withOldMarathon(t *testing.T, down *atomic.Bool) func(*daemon.Options) {
	old := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, password, _ := r.BasicAuth(); down.Load() || password != "pw" {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		fmt.Fprint(w, `{"apps":[{"id":"/bank","tasks":[{"id":"a"}]},{"id":"/shop","tasks":[{"id":"b"}]}]}`)
	}))
	t.Cleanup(old.Close)
	return func(o *daemon.Options) {
		o.Config.Marathon = config.Marathon{Enabled: true, Apps: "/shop=shop/prod", DNS: o.Config.Marathon.DNS,
			Merge: config.MarathonMerge{URL: "http://ann:pw@" + old.Listener.Addr().String()}}
	}
}

const twoOfShop = `2,"labels":{"marathon.id":"/shop"}`

func TestMarathon_TokensSeeTheirTeams(t *testing.T) {
	bubble.Run(t, testMarathon_TokensSeeTheirTeams)
}
func testMarathon_TokensSeeTheirTeams(t *testing.T) {
	const code = "a code of more than 20 letters"
	p := beginGroupWithTaskTime(t, 0, 0).start(withOldMarathon(t, new(atomic.Bool)), func(o *daemon.Options) {
		o.Config.Access.Mode, o.Config.Access.InitCode = "token", code
	})
	admin, err := p.InitToken(t.Context(), api.InitRequest{Code: code, Description: "ann"}, client.WriteOptions{})
	require.NoError(t, err)
	p.Client = p.clientWith(admin.Text)
	shop, err := p.CreateToken(t.Context(), api.TokenRequest{Team: "shop", Role: "viewer", Description: "router"},
		client.WriteOptions{})
	require.NoError(t, err)
	p.deployService("shop/prod/unlabeled", "1")
	p.deployService("other/prod/web", `2,"labels":{"marathon.id":"/bank"}`)
	p.deployService("shop/prod/web", twoOfShop)

	p.awaitMarathonApps("Bearer "+admin.Text, "200 /bank:1 /shop:3 !other/prod/web")
	const problem = "it is not listed: other/prod does not own app /bank: " +
		"an operator can put /bank=other/prod first in marathon.apps"
	for name, want := range map[string][]api.Attention{"shop/prod/web": nil, "shop/prod/unlabeled": nil,
		"other/prod/web": {{Reason: api.AttentionUnlisted, Job: "other/prod/web",
			Message: "Marathon's API: " + problem, Diagnosis: api.Diagnosis{
				Cause:       "The service has a problem in Marathon's API: " + problem + ".",
				Consequence: "Routers that read that API may send it no traffic.",
				NextStep:    "Correct the job's labels or ports, or the scheduler setting `marathon.apps`.",
			}}},
	} {
		job, err := p.Job(t.Context(), name)
		require.NoError(t, err)
		require.Equal(t, want, job.Attention, name)
	}
	basic := "Basic " + base64.StdEncoding.EncodeToString([]byte("any:"+shop.Text))
	for header, want := range map[string]string{
		basic: "200 /shop:3", "token=" + shop.Text: "200 /shop:3", "": "401", "token=wrong": "401",
	} {
		require.Equal(t, want, p.marathonApps(header))
	}
	for path, want := range map[string]int{
		"/ping": 200, "//v2/apps": 200, "/v2/apps?label=a": 400, "/v2/events?event_type=a": 400, "/v2/groups": 404,
	} {
		require.Equal(t, want, p.marathon("GET", path, basic).StatusCode, path)
	}
	require.Equal(t, 405, p.marathon("POST", "/v2/apps", basic).StatusCode)
	require.Equal(t, 401, p.marathon("GET", "/v2/events", "").StatusCode)

	stream := p.marathon("GET", "/v2/events", basic)
	_, err = p.RevokeToken(t.Context(), shop.ID, client.WriteOptions{})
	require.NoError(t, err)
	events, err := io.ReadAll(stream.Body)
	require.NoError(t, err, "the stream ends with its token")
	require.Contains(t, string(events), "status_update_event")
}

func TestMarathon_ListIsCompleteOrAnError(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	const complete = "200 /bank:1 /shop:3"
	var down atomic.Bool
	down.Store(true)
	merged := withOldMarathon(t, &down)
	s := beginGroupWithTaskTime(t, 0, 0)
	leader, standby := s.start(merged), s.start(merged)
	leader.deployService("shop/prod/web", twoOfShop)
	require.Equal(t, "503", standby.marathonApps(""))
	require.Equal(t, 503, standby.marathon("GET", "/ping", "").StatusCode)
	down.Store(false)
	standby.awaitMarathonApps("", complete)
	require.Equal(t, 1.0, standby.metricValue(`perigee_marathon_apps{source="both"}`))

	down.Store(true)
	require.NoError(t, leader.end())
	require.Equal(t, complete, standby.marathonApps(""))
	standby.deployService("shop/prod/more", twoOfShop)
	standby.awaitMarathonApps("", "200 /bank:1 /shop:5")

	down.Store(false)
	cut := s.start(merged, withShortSession)
	cut.awaitMarathonApps("", "200 /bank:1 /shop:5")
	stream := cut.marathon("GET", "/v2/events", "")
	cut.proxy.Cut(true)
	_, err := io.ReadAll(stream.Body)
	require.NoError(t, err, "the stream ends, so that its client moves to another scheduler")
	require.Equal(t, "503", cut.marathonApps(""))
	cut.proxy.Restore()
	cut.awaitMarathonApps("", "200 /bank:1 /shop:5")
}
