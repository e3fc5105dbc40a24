package probe

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestJudge(t *testing.T) {
	type effect struct{ holdsAlways, holdsAfterSuccess, isLossAfterSuccess bool }
	for want, statuses := range map[effect][]int{
		{}:                   {200, 206, 416},
		{true, true, true}:   {404, 410},
		{false, true, true}:  {301, 400, 401, 403, 412},
		{false, true, false}: {408, 429, 499, 500, 503},
	} {
		for _, status := range statuses {
			o := Judge("store", status, nil, time.Time{}).Outcome
			require.Equal(t, want, effect{o.HoldsStop(false), o.HoldsStop(true), o.IsLoss(true)}, status)
			require.False(t, o.IsLoss(false), "%d: the server may admit only agents", status)
		}
	}
	limited := Judge("store", 403, http.Header{"Retry-After": {"120"}}, time.Time{})
	require.Equal(t, Result{Down, "cannot be checked: its store returned 403", 2 * time.Minute}, limited)
}

func TestPauseFor(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"": defaultPause, "0": minPause, "7200": 2 * time.Hour, "Fri, 01 Jan 2100 00:00:00 GMT": maxPause,
	} {
		require.Equal(t, want, pauseFor(http.Header{"Retry-After": {text}}, time.Now()), text)
	}
}
