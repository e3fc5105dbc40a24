package daemon_test

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

// beginLaggingPair starts a leader and a standby with access control. Their clients have the first token, and
// allow stale reads.
func beginLaggingPair(t *testing.T, lag time.Duration) (leader, standby *process) {
	const code = "a code of more than 20 letters"
	s := beginGroup(t, 0)
	for range 2 {
		s.start(func(o *daemon.Options) { o.Config.Access.Mode, o.Config.Access.InitCode = "token", code })
	}
	first, err := s.all[1].InitToken(t.Context(), api.InitRequest{Code: code}, client.WriteOptions{})
	require.NoError(t, err)
	for _, p := range s.all {
		p.Client = p.staleClientWith(first.Text)
	}
	leader, standbys := s.leader(s.all...)
	bubble.Wait()
	s.storage.SetLag(lag)
	return leader, standbys[0]
}

func (p *process) staleClientWith(token string) *client.Client {
	p.Helper()
	c, err := client.New(p.Base(), client.WithToken(token), client.WithStaleReads(true))
	require.NoError(p, err)
	return c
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
		caller, err := standby.staleClientWith(token.Text).Caller(ctx)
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
		events, err := standby.staleClientWith(token.Text).Events(ctx, client.EventFilter{Type: "run.succeeded"})
		require.NoError(t, err)
		defer events.Close()

		rejected, err := standby.Refusals(ctx)
		require.NoError(t, err)
		require.Empty(t, rejected, "a discarded response is no rejection")
	})
}

func TestLaggingStandby_ConsistentReads(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader, standby := beginLaggingPair(t, 500*time.Millisecond)
		ctx := t.Context()
		leader.putBatchJob()
		token, err := leader.CreateToken(ctx, api.TokenRequest{Team: "etl", Role: "viewer"}, client.WriteOptions{})
		require.NoError(t, err)
		consistent := standby.clientWith(token.Text)
		isPaused := func(c *client.Client) bool {
			job, err := c.Job(ctx, "etl/prod/load")
			require.NoError(t, err)
			return job.Paused
		}
		require.False(t, isPaused(consistent))

		_, err = leader.PauseJob(ctx, "etl/prod/load", "", client.WriteOptions{})
		require.NoError(t, err)
		require.False(t, isPaused(standby.Client), "a stale read does not wait")
		require.True(t, isPaused(consistent))

		_, err = leader.RevokeToken(ctx, token.ID, client.WriteOptions{})
		require.NoError(t, err)
		status, err := consistent.Scheduler(ctx)
		require.NoError(t, err)
		require.Positive(t, *status.Lag, "the status shows the lag")
		_, err = consistent.Job(ctx, "etl/prod/load")
		require.Contains(t, requireStatus(t, http.StatusUnauthorized, err).Detail, "was revoked")
	})
}

// The redirect after an action of the web interface reaches a standby.
func TestLaggingStandby_ShowsTheResultOfAnAction(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		s := beginGroup(t, 2)
		leader, standbys := s.leader(s.all...)
		leader.putBatchJob()
		_, err := leader.PauseJob(t.Context(), "etl/prod/load", "a disk is full", client.WriteOptions{})
		require.NoError(t, err)
		s.storage.SetLag(500 * time.Millisecond)

		jar, err := cookiejar.New(nil)
		require.NoError(t, err)
		browser := &http.Client{Jar: jar, CheckRedirect: func(r *http.Request, _ []*http.Request) error {
			r.URL.Host = strings.TrimPrefix(standbys[0].Base(), "http://")
			return nil
		}}
		const page = "/ui/jobs/etl/prod/load"
		read := func(resp *http.Response, err error) string {
			require.NoError(t, err)
			defer resp.Body.Close()
			text, err := io.ReadAll(resp.Body)
			require.NoError(t, err)
			return string(text)
		}
		require.Contains(t, read(browser.Get(standbys[0].Base()+page)), page+"/do/resume")
		resume := leader.Base() + page + "/do/resume"
		basis := regexp.MustCompile(`name="based_on" value="([^"]+)"`).FindStringSubmatch(read(browser.Get(resume)))
		require.NotNil(t, basis)
		result := read(browser.PostForm(resume, url.Values{"based_on": {basis[1]}}))
		require.Contains(t, result, `href="`+page+"/do/pause")
		require.NotContains(t, result, `href="`+page+"/do/resume")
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
		_, err := standby.staleClientWith(forged).Caller(ctx)
		require.Equal(t, "the token is not valid", requireStatus(t, http.StatusUnauthorized, err).Detail)

		_, err = standby.staleClientWith(create().Text).Refusals(ctx)
		requireStatus(t, http.StatusForbidden, err)

		create()
		_, err = standby.Job(ctx, "etl/prod/missing")
		requireStatus(t, http.StatusNotFound, err)

		rejected, err := standby.Refusals(ctx)
		require.NoError(t, err)
		require.Len(t, rejected, 2, "each is recorded once")
	})
}

func TestLaggingStandby_LetsTheLeaderServeReads(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		leader, standby := beginLaggingPair(t, 9*time.Second)
		ctx := t.Context()
		token, err := leader.CreateToken(ctx, api.TokenRequest{Team: "etl", Role: "viewer"}, client.WriteOptions{})
		require.NoError(t, err)
		consistent := standby.clientWith(token.Text)
		_, err = consistent.Caller(ctx)
		require.NoError(t, err)

		leader.storage.SetLag(time.Minute)
		bubble.Advance(10 * time.Second)
		leader.putBatchJob()
		began := time.Now()
		_, err = standby.Job(ctx, "etl/prod/load")
		require.NoError(t, err)
		_, err = consistent.Job(ctx, "etl/prod/load")
		require.NoError(t, err)
		require.Less(t, time.Since(began), 3*time.Second)

		bubble.Advance(5 * time.Second)
		require.ErrorContains(t, standby.Ready(ctx), "is behind the leader")
		_, err = standby.staleClientWith("").Job(ctx, "etl/prod/load")
		requireStatus(t, http.StatusUnauthorized, err)
	})
}
