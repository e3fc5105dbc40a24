package client_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/httpretry"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// pacedStream writes each part after a pause, and then freezes.
func pacedStream(t *testing.T, heartbeat, pause time.Duration, parts ...string) (*client.Client, *atomic.Int32) {
	connections := new(atomic.Int32)
	server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		connections.Add(1)
		if heartbeat > 0 {
			httpretry.PromiseHeartbeat(w.Header(), heartbeat)
		}
		http.NewResponseController(w).Flush()
		for _, part := range parts {
			time.Sleep(pause)
			fmt.Fprint(w, part)
			http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	}))
	t.Cleanup(server.Close)
	c, err := client.New(server.URL)
	require.NoError(t, err)
	return c, connections
}

const emptyState = "data: {}\n\n"

func TestServiceChanges_EndsOnlyAfterSilence(t *testing.T) {
	byteByByte := strings.Split("data:"+strings.Repeat(" ", 20)+"{}\n\n"+emptyState, "")
	for name, example := range map[string]struct {
		heartbeat, pause time.Duration
		parts            []string
		silence          time.Duration
	}{
		"a dead scheduler":              {time.Second, 0, []string{emptyState}, 4 * time.Second},
		"a late first message":          {time.Second, 30 * time.Second, []string{emptyState}, 4 * time.Second},
		"messages that arrive slowly":   {time.Second, 3 * time.Second, byteByByte, 4 * time.Second},
		"a stream with rare heartbeats": {0, 15 * time.Second, []string{emptyState, emptyState}, 45 * time.Second},
	} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			c, _ := pacedStream(t, example.heartbeat, example.pause, example.parts...)
			messages, lastAt := 0, time.Now()
			for _, err := range c.ServiceChanges(t.Context(), nil, nil) {
				if err == nil {
					messages++
					lastAt = time.Now()
				}
			}
			require.Equal(t, strings.Count(strings.Join(example.parts, ""), "data:"), messages)
			require.Equal(t, example.silence, time.Since(lastAt).Round(time.Second))
		})
	}
}

func TestFollowEndpoints_LeavesADeadSchedulerWithin5s(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c, connections := pacedStream(t, time.Second, 0, emptyState)
		began := time.Now()
		for _, err := range c.FollowEndpoints(t.Context(), "web/prod/site") {
			require.NoError(t, err)
			if connections.Load() == 2 {
				break
			}
		}
		require.Less(t, time.Since(began), 5*time.Second)
	})
}

// The second connection reaches the dead scheduler too, as it does until a load balancer has noticed.
func TestEndpointStreams_DoNotWaitForADeadSchedulerTwice(t *testing.T) {
	for name, example := range map[string]struct {
		delays   []time.Duration // of the header, for each connection
		answered time.Duration
	}{
		"a dead scheduler": {[]time.Duration{time.Hour, 0}, 2 * time.Second},
		"a slow scheduler": {[]time.Duration{10 * time.Second, 10 * time.Second, 10 * time.Second}, 14 * time.Second},
	} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			var connections atomic.Int32
			server := bubble.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				delay := example.delays[int(connections.Add(1)-1)%len(example.delays)]
				if retry.Sleep(r.Context(), delay) == nil {
					fmt.Fprint(w, emptyState)
				}
			}))
			t.Cleanup(server.Close)
			c, err := client.New(server.URL)
			require.NoError(t, err)
			requireAnswer := func(began time.Time, err error) {
				require.NoError(t, err)
				require.InDelta(t, example.answered, time.Since(began), float64(time.Second/2))
			}
			began := time.Now()
			for _, err := range c.ServiceChanges(t.Context(), nil, nil) {
				requireAnswer(began, err)
				break
			}
			began = time.Now()
			for _, err := range c.FollowEndpoints(t.Context(), "web/prod/site") {
				requireAnswer(began, err)
				break
			}
		})
	}
}
