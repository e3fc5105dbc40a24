package freshness_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/freshness"
	"github.com/perigee-sched/perigee/scheduler/store/lease"
)

// cluster is what the standby c sees. At first a leads, and all are at entry 10. Peers that are missing time out.
type cluster struct {
	mu    sync.Mutex
	local freshness.Local
	peers map[string]api.Scheduler
}

func (c *cluster) getLocal() freshness.Local {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.local
}

func (c *cluster) fetch(_ context.Context, address string) (*api.Scheduler, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	status, ok := c.peers[address]
	if !ok {
		return nil, context.DeadlineExceeded
	}
	status.Address = address
	return &status, nil
}

func TestMonitor(t *testing.T) {
	type peers = map[string]api.Scheduler
	leader := func(index uint64) api.Scheduler { return api.Scheduler{Role: api.RoleLeader, Index: index} }
	alone := api.Scheduler{Role: api.RoleLeader, Index: 10, Schedulers: []string{"a"}}
	electing := api.Scheduler{Index: 11, Schedulers: []string{"b"}}
	for name, test := range map[string]struct {
		cutOff      bool
		peers       peers
		want        freshness.State
		source      string
		endsStreams bool
	}{
		"healthy":               {false, peers{"a": leader(10)}, freshness.Current, "", false},
		"leader's API is down":  {false, peers{}, freshness.Current, "", false},
		"journal has stalled":   {false, peers{"a": leader(11)}, freshness.Behind, "a", true},
		"cut off":               {true, peers{"a": alone}, freshness.Behind, "a", true},
		"all were just cut off": {true, peers{"a": leader(10)}, freshness.Current, "", false},
		"another leads":         {true, peers{"b": leader(11)}, freshness.Behind, "b", true},
		"a peer sees a leader":  {true, peers{"b": {Index: 11, Lag: new(uint64)}}, freshness.Behind, "b", true},
		"others are electing":   {true, peers{"b": electing}, freshness.Behind, "b", true},
		"ZooKeeper is down":     {true, peers{"a": {Index: 10}}, freshness.Leaderless, "", false},
		"down, a peer is ahead": {true, peers{"a": {Index: 11}, "b": {Index: 12}}, freshness.Leaderless, "b", true},
		"isolated":              {true, peers{}, freshness.Leaderless, "", true},
		"a newcomer leads": {
			true, peers{"b": {Schedulers: []string{"d"}}, "d": leader(11)}, freshness.Behind, "d", true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &cluster{peers: peers{"a": leader(10)}, local: freshness.Local{
					Address: "c", Loaded: true, Index: 10, Elected: "a",
					Members: []lease.Member{{Address: "a"}, {Address: "b"}, {Address: "c"}},
				}}
				m := freshness.New(freshness.Options{
					Local: c.getLocal, Fetch: c.fetch, Log: slog.New(slog.DiscardHandler),
				})
				go m.Run(t.Context())
				<-time.After(1500 * time.Millisecond)
				_, streams := m.Verdict()

				c.mu.Lock()
				c.peers = test.peers
				if test.cutOff {
					c.local = freshness.Local{Address: "c", Loaded: true, Index: 10, CutOff: true}
				}
				c.mu.Unlock()
				for _, wait := range []time.Duration{4 * time.Second, 5 * time.Minute} {
					<-time.After(wait)
					verdict, _ := m.Verdict()
					require.Equal(t, test.want, verdict.State)
					require.Equal(t, test.source, verdict.Source)
					require.Equal(t, test.endsStreams, streams.Err() != nil)
				}
			})
		})
	}
}

func TestMonitor_IsolationNeedsNoGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{local: freshness.Local{Address: "c", Loaded: true, Index: 10, Writer: "a", CutOff: true}}
		m := freshness.New(freshness.Options{Local: c.getLocal, Fetch: c.fetch, Log: slog.New(slog.DiscardHandler)})
		changed := m.NextState()
		go m.Run(t.Context())
		<-time.After(1500 * time.Millisecond)
		verdict, _ := m.Verdict()
		require.True(t, verdict.Isolated)
		require.Error(t, changed.Err())
		require.NoError(t, m.NextState().Err())
	})
}
