package daemon_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/executor/endpoints"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/store/journal/file"
)

// BenchmarkEndpointFiles has 1,000 tasks on simulated agents list a service, each with an executor's follower. It
// reports the time from a request that scales the service by one instance until each has the new content.
func BenchmarkEndpointFiles(b *testing.B) {
	for _, instances := range []int{10, 500} {
		b.Run(fmt.Sprint(instances, "-endpoints"), func(b *testing.B) { measureEndpointFiles(b, instances) })
	}
}

func measureEndpointFiles(b *testing.B, instances int) {
	const watchers = 1000
	const common = `"kind":"service","command":"./serve","resources":{"cpus":0.1,"memory":"64MiB"},"ready":{"after":"0s"}`
	j, err := file.Open(b.TempDir(), file.Options{})
	require.NoError(b, err)
	b.Cleanup(func() { require.NoError(b, j.Close()) })
	w := beginWithResources(b, j, nil, devcluster.Simulation{}, "cpus:1000;mem:1000000;disk:1000000;ports:[31000-32000]")
	w.send("PUT", "/v1/jobs/web/prod/app", fmt.Sprintf(`{%s,"instances":%d,"ports":["http"]}`, common, instances))
	w.send("PUT", "/v1/jobs/web/prod/front", fmt.Sprintf(`{%s,"instances":%d,"files":{"app.conf":{"endpoints":
		{"service":"web/prod/app","port":"http","line":"server $(HOST):$(PORT);"}}}}`, common, watchers))
	var front api.Endpoints
	require.Eventually(b, func() bool {
		return json.Unmarshal(w.send("GET", "/v1/jobs/web/prod/front/endpoints", ""), &front) == nil &&
			len(front.Endpoints) == watchers
	}, time.Minute, 100*time.Millisecond)

	type arrival struct {
		at        time.Time
		endpoints int
	}
	arrivals := make(chan arrival, watchers)
	ctx, cancel := context.WithTimeout(b.Context(), 10*time.Minute)
	var followers sync.WaitGroup
	defer followers.Wait()
	defer cancel()
	for _, e := range front.Endpoints {
		f := &endpoints.Follower{Client: &http.Client{Transport: &http.Transport{}},
			Request: api.EndpointFilesRequest{
				Task: e.Task, Key: api.EndpointFilesKey(core.ExecKey(w.engine.View().Cluster(), e.Task))},
			FindLeader: func(context.Context, bool) (string, error) { return w.url, nil },
			OnError:    func(err error) { b.Error(err); cancel() },
			OnUpdate: func(u api.EndpointFileUpdate) {
				select {
				case arrivals <- arrival{time.Now(), strings.Count(u.Content, "\n")}:
				case <-ctx.Done():
				}
			}}
		followers.Go(func() { f.Run(ctx) })
	}
	await := func(since time.Time, n int) (took []time.Duration) {
		for len(took) < watchers {
			select {
			case a := <-arrivals:
				if a.endpoints == n {
					took = append(took, a.at.Sub(since))
				}
			case <-ctx.Done():
				b.Fatalf("only %d tasks list %d endpoints", len(took), n)
			}
		}
		return took
	}
	await(time.Now(), instances)
	c, err := client.New(w.url)
	require.NoError(b, err)
	var took []time.Duration
	for n := instances + 1; b.Loop(); n++ {
		began := time.Now()
		_, err := c.ScaleJob(ctx, "web/prod/app", n, client.WriteOptions{})
		require.NoError(b, err)
		took = append(took, await(began, n)...)
	}
	slices.Sort(took)
	b.ReportMetric(took[len(took)/2].Seconds()*1000, "ms-p50")
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "ms-p99")
	b.ReportMetric(0, "ns/op")
}
