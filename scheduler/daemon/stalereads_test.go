package daemon_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// beginLaggingPair starts a leader and a standby with access control. Their clients have the first token, and the
// standby's does not retry.
func beginLaggingPair(t *testing.T, lag time.Duration) (leader, standby *process) {
	const code = "a code of more than 20 letters"
	s := beginGroup(t, 0)
	for range 2 {
		s.start(func(o *daemon.Options) { o.Config.Access.Mode, o.Config.Access.InitCode = "token", code })
	}
	first, err := s.all[1].InitToken(t.Context(), api.InitRequest{Code: code}, client.WriteOptions{})
	require.NoError(t, err)
	for _, p := range s.all {
		p.Client, err = client.New(p.Base(), client.WithToken(first.Text), client.WithPatience(0))
		require.NoError(t, err)
	}
	leader, standbys := s.leader(s.all...)
	bubble.Wait()
	s.storage.SetLag(lag)
	return leader, standbys[0]
}

func (p *process) putBatchJob() {
	p.Helper()
	spec, err := api.DecodeSpec([]byte(
		`{"job":"etl/prod/load","kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"}}`))
	require.NoError(p, err)
	_, err = p.PutJob(p.Context(), spec, client.PutOptions{})
	require.NoError(p, err)
}

func requireStatus(t *testing.T, status int, err error) *api.Problem {
	t.Helper()
	var p *api.Problem
	require.ErrorAs(t, err, &p)
	require.Equal(t, status, p.Status, p.Detail)
	return p
}

// A load balancer sends a write to the leader, and the next request to a standby.
func TestLaggingStandby_FindsWhatWasJustCreated(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader, standby := beginLaggingPair(t, 500*time.Millisecond)
		ctx := t.Context()

		token, err := leader.CreateToken(ctx, api.TokenRequest{Team: "etl", Role: "viewer"}, client.WriteOptions{})
		require.NoError(t, err)
		caller, err := standby.clientWith(token.Text).Caller(ctx)
		require.NoError(t, err)
		require.Equal(t, "token "+token.ID, caller.Name)

		leader.putBatchJob()
		job, err := standby.Job(ctx, "etl/prod/load")
		require.NoError(t, err)
		require.EqualValues(t, 1, job.Revision)

		id := leader.run(1)[0]
		run, err := standby.Run(ctx, "etl/prod/load", id)
		require.NoError(t, err)
		require.Equal(t, id, run.ID)

		token, err = leader.CreateToken(ctx, api.TokenRequest{Team: "etl", Role: "viewer"}, client.WriteOptions{})
		require.NoError(t, err)
		events, err := standby.clientWith(token.Text).Events(ctx, client.EventFilter{Type: "run.succeeded"})
		require.NoError(t, err)
		defer events.Close()

		rejected, err := standby.Refusals(ctx)
		require.NoError(t, err)
		require.Empty(t, rejected, "a discarded response is no rejection")
	})
}

// splitTransport is a load balancer that sends writes to one scheduler, and reads to another.
type splitTransport struct{ writes, reads *process }

func (s splitTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	to := s.writes
	if r.Method == http.MethodGet {
		to = s.reads
	}
	r = r.Clone(r.Context())
	r.URL.Host = strings.TrimPrefix(to.Base(), "http://")
	r.Host = r.URL.Host
	return http.DefaultTransport.RoundTrip(r)
}

func TestLaggingStandby_ClientReadsItsOwnWrites(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader, standby := beginLaggingPair(t, 500*time.Millisecond)
		ctx := t.Context()
		leader.putBatchJob()
		token, err := leader.CreateToken(ctx, api.TokenRequest{Team: "etl", Role: "admin"}, client.WriteOptions{})
		require.NoError(t, err)
		bubble.Advance(time.Second)
		c, err := client.New(leader.Base(), client.WithToken(token.Text),
			client.WithHTTPClient(&http.Client{Transport: splitTransport{leader, standby}}))
		require.NoError(t, err)

		_, err = c.PauseJob(ctx, "etl/prod/load", "", client.WriteOptions{})
		require.NoError(t, err)
		other, err := standby.Job(ctx, "etl/prod/load")
		require.NoError(t, err)
		require.False(t, other.Paused, "the standby is behind, and other clients do not wait")
		own, err := c.Job(ctx, "etl/prod/load")
		require.NoError(t, err)
		require.True(t, own.Paused)
	})
}

// After a restore, a client may have written an index that the cluster is far from.
func TestLaggingStandby_IgnoresAWriteThatTheLeaderLacks(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		_, standby := beginLaggingPair(t, 500*time.Millisecond)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, standby.Base()+"/healthz", nil)
		require.NoError(t, err)
		r.Header.Set(api.HeaderLastWrite, "1000000")
		began := time.Now()
		resp, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())
		require.Equal(t, http.StatusOK, resp.StatusCode)
		require.Less(t, time.Since(began), 100*time.Millisecond, "it does not wait")
	})
}

func TestLaggingStandby_StillRejects(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader, standby := beginLaggingPair(t, 500*time.Millisecond)
		ctx := t.Context()
		create := func() *api.WrittenToken {
			token, err := leader.CreateToken(ctx, api.TokenRequest{Team: "web", Role: "viewer"}, client.WriteOptions{})
			require.NoError(t, err)
			return token
		}

		text := create().Text
		forged := text[:len(text)-16] + strings.Repeat("0", 16)
		_, err := standby.clientWith(forged).Caller(ctx)
		require.Equal(t, "the token is not valid", requireStatus(t, http.StatusUnauthorized, err).Detail)

		_, err = standby.clientWith(create().Text).Refusals(ctx)
		requireStatus(t, http.StatusForbidden, err)

		create()
		_, err = standby.Job(ctx, "etl/prod/missing")
		requireStatus(t, http.StatusNotFound, err)

		rejected, err := standby.Refusals(ctx)
		require.NoError(t, err)
		require.Len(t, rejected, 2, "each is recorded once")
	})
}

func TestLaggingStandby_SaysThatItIsTooFarBehind(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader, standby := beginLaggingPair(t, 10*time.Second)
		leader.putBatchJob()
		_, err := standby.Job(t.Context(), "etl/prod/load")
		require.Contains(t, requireStatus(t, http.StatusServiceUnavailable, err).Detail, "is behind the leader")
	})
}
