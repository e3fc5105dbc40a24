package balancer

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/core"
)

func TestDelete_SparesAServiceWithInstancesOfOthers(t *testing.T) {
	t.Parallel()
	const (
		own    = `[{"service": {"serviceId": "shop"}, "upstreams": [{"upstream": "a2:31000"}]}]`
		shared = `[{"service": {"serviceId": "shop"}, "upstreams": [{"upstream": "a2:31000"}, {"upstream": "b:1"}]}]`
	)
	for name, c := range map[string]struct {
		list    string
		downFor time.Duration
		status  int // while it is down; 503 by default
		action  string
	}{
		"its own":               {list: own, action: "DELETE"},
		"shared":                {list: shared, action: "UPDATE"},
		"its own, after a wait": {list: own, downFor: 15 * time.Second, action: "DELETE"},
		"shared, after a wait":  {list: shared, downFor: 15 * time.Second, action: "UPDATE"},
		"the list stays down":   {list: own, downFor: time.Hour, action: "UPDATE"},
		"it has no lists":       {action: "DELETE"},
		"it lists other things": {list: `[{"name": "shop"}]`, action: "DELETE"},
		"it limits the rate":    {list: shared, downFor: 15 * time.Second, status: 429, action: "UPDATE"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				var got request
				responses := make(chan core.UpstreamsChanged, 1)
				r := New(Options{
					URL: "http://lb/request", Deliver: outcomes(responses), Log: slog.New(slog.DiscardHandler),
					Transport: handler(func(w http.ResponseWriter, r *http.Request) {
						switch {
						case r.Method == http.MethodPost:
							require.NoError(t, json.NewDecoder(r.Body).Decode(&got))
							fmt.Fprint(w, `{"loadBalancerState": "SUCCESS"}`)
						case time.Since(start) < c.downFor:
							w.WriteHeader(cmp.Or(c.status, http.StatusServiceUnavailable))
						case c.list == "":
							http.NotFound(w, r)
						default:
							fmt.Fprint(w, c.list)
						}
					}),
				})
				removal := change
				removal.Delete, removal.Add = true, nil
				r.Change([]core.ChangeUpstreams{removal})
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
				defer cancel()
				require.NoError(t, r.Run(ctx))
				require.True(t, (<-responses).Done)
				require.Equal(t, c.action, got.Action)
				require.Equal(t, []upstream{{Address: "a2:31000", Request: "t2"}}, got.Remove)
			})
		})
	}
}

func TestDelete_OfManyJobsReadsFewListsAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const jobs = 100
		var reading, deleted atomic.Int32
		r := New(Options{
			URL: "http://lb/request", Deliver: outcomes(make(chan core.UpstreamsChanged, jobs)),
			Log: slog.New(slog.DiscardHandler),
			Transport: handler(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodGet {
					reading.Add(1)
					time.Sleep(time.Second)
					fmt.Fprint(w, "[]")
					return
				}
				var got request
				if json.NewDecoder(r.Body).Decode(&got) == nil && got.Action == "DELETE" {
					deleted.Add(1)
				}
				fmt.Fprint(w, `{"loadBalancerState": "SUCCESS"}`)
			}),
		})
		for i := range jobs {
			removal := change
			removal.Job, removal.Delete, removal.Add = fmt.Sprint("web/prod/shop", i), true, nil
			r.Change([]core.ChangeUpstreams{removal})
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Second)
		defer cancel()
		var running sync.WaitGroup
		running.Go(func() { _ = r.Run(ctx) })
		synctest.Wait()
		atOnce := reading.Load()
		running.Wait()
		require.EqualValues(t, maxConcurrentLists, atOnce)
		require.EqualValues(t, jobs, deleted.Load())
	})
}
