package core

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestReleaseQuarantine_PlacesNothingUntilTheJobIsLoaded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	lead := func() {
		w.step(Elected{Scheduler: "s1", Incarnation: "abcd"}, Connecting{},
			Subscribed{FrameworkID: "f1"})
	}
	request := func(op Op) Request {
		w.requests++
		return Request{ID: w.requests, Actor: "ann", Op: op}
	}
	launches := func(inputs ...Input) bool {
		offers := Offers{Offers: []placement.Offer{w.offer([]string{"a1", "cpus=4", "mem=4096"})}}
		return slices.ContainsFunc(w.step(append(inputs, offers)...).Calls, func(c Call) bool {
			return LoadOf(c).Launches > 0
		})
	}
	lead()
	for _, job := range []string{"web/prod/broken", "web/prod/other"} {
		w.step(request(PutJob{Job: w.job([]byte(`{"job":"` + job + `","kind":"service"}`))}))
	}
	broken := Owner{api.QuarantineJob, "web/prod/broken"}
	require.True(t, w.step(request(Quarantine{Owner: broken})).Reload)
	w.load()
	lead()

	require.False(t, launches(request(ReleaseQuarantine{Owner: broken})))
	w.load()
	lead()
	require.True(t, launches())
}

func TestRemoveQuarantinedJob_LeavesTheLoadBalancer(t *testing.T) {
	const job = "web/prod/site"
	quarantineAndRemove := func(w *budgetWorld) Result {
		w.must(Quarantine{Owner: Owner{api.QuarantineJob, job}, Reason: "a test"})
		w.do("fail over")
		return w.must(RemoveJob{Job: job})
	}
	begin := func(t *testing.T) *budgetWorld {
		w := newBudgetWorld(t, 100)
		spec := object{"ports": []string{"http"}, "balancer": object{"groups": []string{"g"}, "path": "/"}}
		w.deploy(job, "service", spec)
		w.play("offer a1 cpus=8 mem=8192 ports=31000-31009", "update abcd-000001 RUNNING ready", "wait 1m",
			"balancer "+job+" done success")
		spec["command"] = "a deploy in progress"
		w.deploy(job, "service", spec)
		require.Empty(t, quarantineAndRemove(w).Warnings)
		w.do("fail over")
		return w
	}
	t.Run("deregistered", func(t *testing.T) {
		w := begin(t)
		upstreams, _ := w.records[record.UpstreamsKey(job)].(*record.Upstreams)
		require.Len(t, upstreams.GetChange().GetRemove(), 1)
		w.do("balancer " + job + " done success")
		for key := range w.records {
			require.NotContains(t, key, job)
		}
	})
	t.Run("quarantined again", func(t *testing.T) {
		w := begin(t)
		require.Contains(t, strings.Join(quarantineAndRemove(w).Warnings, "\n"), "remove them there")
		require.Nil(t, w.records[record.JobKey(job)])
	})
}
