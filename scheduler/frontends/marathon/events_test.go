package marathon

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEvents_FollowVisibleChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w, ended := New(Options{}), httptest.NewRecorder(), make(chan struct{})
		defer close(ended)
		s.publish(buildSnapshot(nil, nil, ownerOf))
		go streamEvents(w, func() (*snapshot, error) { return s.snapshot.Load(), nil },
			func(owner string) bool { return owner == "shop/prod" }, ended)
		events := func() int { synctest.Wait(); return strings.Count(w.Body.String(), "data: ") }
		require.Equal(t, 1, events(), "on connecting")
		s.publish(buildSnapshot(nil, []app{{ID: "/bank"}}, ownerOf))
		require.Equal(t, 1, events(), "the app is hidden")
		s.publish(buildSnapshot([]variant{web(100, "a")}, nil, ownerOf))
		require.Equal(t, 2, events(), "one for all tasks")
		require.Contains(t, w.Body.String(), `"appId":"/shop/web"`)
		s.publish(buildSnapshot(nil, nil, ownerOf))
		<-time.After(resyncInterval)
		require.Equal(t, 4, events(), "for the removal, and after a quiet time")
		require.Equal(t, 2, strings.Count(w.Body.String(), "\r\n"), "keepalives after 10 and 20 s")
	})
}

func TestEvents_StreamsAreLimited(t *testing.T) {
	var l streamLimiter
	for i := range maxStreams {
		if i == maxStreamsPerToken {
			require.ErrorContains(t, l.acquire("0"), "too many")
		}
		require.NoError(t, l.acquire(fmt.Sprint(i/maxStreamsPerToken)))
	}
	require.ErrorContains(t, l.acquire("other"), "too many")
	l.release("0")
	require.NoError(t, l.acquire("0"))
}
