package daemon_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// autoscaling is a cluster whose Prometheus has one value, or no data while that is negative. The query "slow" hangs.
type autoscaling struct {
	*process
	depth     atomic.Int64
	configure func(*daemon.Options)
}

const mailWorker = "mail/prod/worker"

func beginAutoscaling(t *testing.T) *autoscaling {
	a := &autoscaling{}
	prometheus := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sample := ""
		if r.FormValue("query") == "slow" {
			<-r.Context().Done()
		} else if depth := a.depth.Load(); depth >= 0 {
			sample = fmt.Sprintf(`{"value":[%d,"%d"]}`, time.Now().Unix(), depth)
		}
		fmt.Fprintf(w, `{"status":"success","data":{"resultType":"vector","result":[%s]}}`, sample)
	}))
	t.Cleanup(prometheus.Close)
	a.configure = func(o *daemon.Options) { o.Config.Autoscale.Prometheus.URL = prometheus.URL }
	a.process = beginGroupWithTaskTime(t, 0, 0).start(a.configure)
	a.deploy(mailWorker, "depth")
	return a
}

// deploy deploys a service of which the cluster can run twelve instances.
func (a *autoscaling) deploy(job, query string) {
	require.Equal(a, http.StatusCreated, a.send(a.T, "PUT", "/v1/jobs/"+job, `{"kind":"service","command":"./work",
		"resources":{"cpus":24,"memory":"64MiB"},
		"autoscale":{"min":0,"max":15,"cpu":"70%","query":{"promql":"`+query+`","per_instance":10}}}`))
}

// after sets the depth of the queue, lets time pass, and returns the workers.
func (a *autoscaling) after(d time.Duration, depth int64) *api.Job {
	a.depth.Store(depth)
	bubble.Advance(d)
	j, err := a.Job(a.Context(), mailWorker)
	require.NoError(a, err)
	return j
}

func TestAutoscale_MissingDataAndFailoversKeepTheInstances(t *testing.T) {
	bubble.Run(t, testAutoscale_MissingDataAndFailoversKeepTheInstances)
}
func testAutoscale_MissingDataAndFailoversKeepTheInstances(t *testing.T) {
	a := beginAutoscaling(t)
	require.Equal(t, 5, a.after(20*time.Second, 50).Instances)
	require.Empty(t, a.after(14*time.Second, -1).Attention, "a single failure")
	j := a.after(10*time.Minute, -1)
	require.Equal(t, 5, j.Instances)
	require.Len(t, j.Attention, 1)
	require.Equal(t, api.AttentionAutoscaleFailing, j.Attention[0].Reason)

	j = a.after(4*time.Minute, 0)
	require.Equal(t, 5, j.Instances)
	require.Empty(t, j.Attention)
	standby := a.start(a.configure)
	require.NoError(t, a.end())
	a.process = standby
	require.Equal(t, 5, a.after(4*time.Minute, 0).Instances)
	require.Zero(t, a.after(2*time.Minute, 0).Instances)
}

func TestAutoscale_ReportsEachLimitOnce(t *testing.T) {
	bubble.Run(t, testAutoscale_ReportsEachLimitOnce)
}
func testAutoscale_ReportsEachLimitOnce(t *testing.T) {
	a := beginAutoscaling(t)
	events, err := a.Events(t.Context(), client.EventFilter{Job: mailWorker, Type: "job.*"})
	require.NoError(t, err)
	defer events.Close()
	require.Equal(t, api.AutoscaleLimitCluster, a.after(2*time.Minute, 200).Autoscaling.Limit)
	a.after(time.Minute, 200)
	require.Empty(t, a.after(7*time.Minute, 20).Autoscaling.Limit)
	require.Less(t, a.send(t, "PUT", "/v1/quotas/mail", `{"production":{"cpus":100}}`), 300)
	for range 3 {
		a.after(30*time.Second, 80)
		a.after(30*time.Second, 40)
	}
	a.send(t, "POST", "/v1/jobs/"+mailWorker+"/pause", "")
	require.Empty(t, a.after(time.Minute, 200).Autoscaling.Limit)

	for _, want := range []string{
		`scaled: from 1 to 15 instances \(.*query: 200 / 10 per instance = 20; autoscale.max is 15\)`,
		`autoscale_limited: the demand is 20 instances, and autoscale.max is 15 \(max\)`,
		`autoscale_limited: no agent can run 3 of its 15 instances \(cluster\)`,
		`scaled: from 15 to 2 instances \(cpu: 12 instances at 0% .*query: 20 / 10 per instance = 2\)`,
		`scaled: from 2 to 4 instances \(.* = 8; 4 of 8 instances are admitted: the quota of team mail`,
		`autoscale_limited: 4 of 8 instances are admitted: .* 48 of 100 CPUs are used, and this needs 144 \(quota\)`,
		`paused`,
	} {
		e, err := events.Next(t.Context())
		require.NoError(t, err)
		require.Regexp(t, want, fmt.Sprintf("%s: %s (%s)", e.Type, e.Data.Message, e.Data.Reason))
	}
}

func TestAutoscale_SlowQueriesDelayNoOtherTeam(t *testing.T) {
	bubble.Run(t, testAutoscale_SlowQueriesDelayNoOtherTeam)
}
func testAutoscale_SlowQueriesDelayNoOtherTeam(t *testing.T) {
	a := beginAutoscaling(t)
	for i := range 40 {
		a.deploy(fmt.Sprint("other/devel/slow-", i), "slow")
	}
	a.after(time.Minute, 0)
	require.Equal(t, 5, a.after(16*time.Second, 50).Instances)
	slow, err := a.Job(t.Context(), "other/devel/slow-0")
	require.NoError(t, err)
	require.Equal(t, "query: timeout waiting for Prometheus", slow.Autoscaling.Problem)
}
