package core

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
)

func TestReleaseQuarantine_PlacesNothingUntilTheJobIsLoaded(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	lead := func() {
		w.step(Elected{Scheduler: "s1", Incarnation: "abcd"}, Features{KnownFeatures()}, Connecting{},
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
