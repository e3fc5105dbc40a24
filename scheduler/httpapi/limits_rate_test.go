package httpapi_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// clock is a clock controlled by the test.
type clock struct{ at atomic.Int64 }

func (c *clock) now() time.Time          { return time.Unix(1_800_000_000, c.at.Load()) }
func (c *clock) advance(d time.Duration) { c.at.Add(int64(d)) }
func limits(c *clock, l httpapi.Limits) func(*world) {
	return func(w *world) {
		l.Now = c.now
		w.options.Limits = l
	}
}

// tooMany requires a 429, and returns its detail and when to retry.
func (a response) tooMany() (detail, after string) {
	a.Helper()
	p := a.problem(http.StatusTooManyRequests)
	require.Equal(a, "urn:perigee:too-many-requests", p.Type)
	return p.Detail, a.header.Get("Retry-After")
}

func TestLimits_ArePerToken(t *testing.T) { bubble.Run(t, testLimits_ArePerToken) }
func testLimits_ArePerToken(t *testing.T) {
	c := new(clock)
	w := begin(t, withAccess(httpapi.ReadsTeam), limits(c, httpapi.Limits{Requests: 1, Anonymous: 2, Failures: 60}))
	ci, ann := w.token("deployer", "web"), w.token("viewer", "*")
	for range 20 {
		require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", ci).status)
	}
	detail, after := w.do("PUT", "/v1/jobs/web/prod/hello", service, ci).tooMany()
	require.Contains(t, detail, ": limits.requests is 1 a second; retry in 1s")
	require.Equal(t, "1", after)
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", ann).status, "others go on, from the same address")
	w.do("GET", "/v1/jobs/web/prod/hello", "", ann).problem(http.StatusNotFound)
	c.advance(2 * time.Second)
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/web/prod/hello", service, ci).status)
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", ci).status)
	w.do("GET", "/v1/jobs", "", ci).tooMany()

	// Anonymous requests are counted by address, except health checks.
	for range 40 {
		w.do("GET", "/v1/jobs", "").problem(http.StatusUnauthorized)
	}
	detail, _ = w.do("GET", "/v1/jobs", "").tooMany()
	require.Contains(t, detail, "too many requests without a token come from 127.0.0.1: limits.strangers is 2 a second")
	w.do("GET", "/openapi.json", "").tooMany()
	for range 50 {
		require.Equal(t, http.StatusOK, w.do("GET", "/healthz", "").status)
		require.Equal(t, http.StatusOK, w.do("GET", "/readyz", "").status)
		require.NotEqual(t, http.StatusTooManyRequests, w.do("HEAD", "/v1/executor/perigee-executor", "").status)
	}
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", ann).status)
	output := w.do("GET", "/metrics", "", ann).body
	require.Contains(t, output, `perigee_http_limited_total{limit="requests"} 2`)
	require.Contains(t, output, `perigee_http_limited_total{limit="strangers"} 2`)
	require.Contains(t, output, `perigee_http_limited_total{limit="failures"} 0`)
}

// A caller who guesses tokens is blocked, but others at the same address are not.
func TestLimits_BlockTokenGuessing(t *testing.T) { bubble.Run(t, testLimits_BlockTokenGuessing) }
func testLimits_BlockTokenGuessing(t *testing.T) {
	c := new(clock)
	w := begin(t, withAccess(httpapi.ReadsTeam), limits(c, httpapi.Limits{Failures: 6}), func(w *world) {
		w.options.InitCode = "the code of this world"
	})
	ann, bob := w.token("viewer", "*"), w.token("viewer", "*")
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", ann).status)
	for i := range 3 {
		w.do("GET", "/v1/jobs", "", fmt.Sprintf("Authorization: Bearer pgt_%010d_%064d", i, i)).
			problem(http.StatusUnauthorized)
		w.do("GET", "/v1/jobs", "", "Authorization: Basic x").problem(http.StatusUnauthorized)
	}
	for _, shown := range []string{
		"Authorization: Bearer pgt_aaaaaaaaaa_" + strings.Repeat("0", 64), "Authorization: x", bob,
	} {
		detail, after := w.do("GET", "/v1/jobs", "", shown).tooMany()
		require.Contains(t, detail, "too many invalid tokens from 127.0.0.1: further tokens and codes are not "+
			"checked; limits.failures is 6 a minute")
		require.Equal(t, "10", after, "valid and invalid ones get the same response")
	}
	w.do("POST", "/v1/tokens/init", `{"code": "the code of this world"}`).tooMany()
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", ann).status, "it was shown from there before")
	w.do("GET", "/v1/jobs", "").problem(http.StatusUnauthorized) // has no credentials

	c.advance(10 * time.Second)
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", bob).status)
	w.do("POST", "/v1/tokens/init", `{"code": "another"}`).problem(http.StatusForbidden)
	w.do("POST", "/v1/tokens/init", `{"code": "another"}`).tooMany()
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", bob).status)

	// A revoked token counts as an invalid one.
	id := strings.Split(ann, "_")[1]
	require.Equal(t, http.StatusOK, w.do("DELETE", "/v1/tokens/"+id, "", ann).status)
	w.do("GET", "/v1/jobs", "", ann).problem(http.StatusUnauthorized)
	w.do("GET", "/v1/jobs", "", ann).tooMany()
}

// Operations without a rate limit cannot be used to guess tokens either.
func TestLimits_NoPlaceToTryTokens(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/healthz", "/readyz", api.ExecutorPath, "/openapi.json", "/v1/jobs"} {
		bubble.RunSubtest(t, path, func(t *testing.T) {
			w := begin(t, withAccess(httpapi.ReadsTeam), limits(new(clock), httpapi.Limits{Failures: 3}))
			for range 3 {
				w.do("GET", path, "", "Authorization: Bearer x").problem(http.StatusUnauthorized)
			}
			w.do("GET", path, "", "Authorization: Bearer x").tooMany()
			w.do("GET", "/v1/jobs", "", "Authorization: Bearer x").tooMany()
			require.Equal(t, http.StatusOK, w.do("GET", "/healthz", "").status)
		})
	}
}

// Without access control, callers are distinguished by address.
func TestLimits_WithoutAccessControl(t *testing.T) { bubble.Run(t, testLimits_WithoutAccessControl) }
func testLimits_WithoutAccessControl(t *testing.T) {
	c := new(clock)
	w := begin(t, limits(c, httpapi.Limits{Requests: 2, Anonymous: 1, Failures: 1}))
	for range 39 {
		require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "", "Authorization: Bearer x").status)
	}
	require.Equal(t, http.StatusOK, w.do("GET", "/v1/jobs", "").status)
	detail, _ := w.do("GET", "/v1/jobs", "").tooMany()
	require.Contains(t, detail, "too many requests from 127.0.0.1")
}

// Only the first scheduler counts a request; the leader does not count it again.
func TestLimits_CountWhereARequestEnters(t *testing.T) {
	bubble.Run(t, testLimits_CountWhereARequestEnters)
}
func testLimits_CountWhereARequestEnters(t *testing.T) {
	c := new(clock)
	l := httpapi.Limits{Requests: 1, Anonymous: 1, Failures: 6, Now: c.now}
	leader, standby, _ := beginPairOf(t, &pair{access: &httpapi.Access{Reads: httpapi.ReadsTeam}, limits: l})
	ci := leader.token("deployer", "web")
	for range 20 {
		require.Equal(t, http.StatusOK, standby.do("PUT", "/v1/jobs/web/prod/hello", service, ci).status&^1)
	}
	standby.do("PUT", "/v1/jobs/web/prod/hello", service, ci).tooMany()
	for range 20 {
		require.Equal(t, http.StatusOK, leader.do("GET", "/v1/jobs", "", ci).status, "those were the standby's")
	}
	leader.do("GET", "/v1/jobs", "", ci).tooMany()
	require.Equal(t, http.StatusTooManyRequests, standby.do("GET", "/v1/agents", "", ci).status)

	// Tokens that the leader found invalid count here too.
	for range 6 {
		standby.do("PUT", "/v1/jobs/web/prod/hello", service, "Authorization: Bearer x").
			problem(http.StatusUnauthorized)
	}
	standby.do("PUT", "/v1/jobs/web/prod/hello", service, "Authorization: Bearer x").tooMany()
	leader.do("PUT", "/v1/jobs/web/prod/hello", service, "Authorization: Bearer x").problem(http.StatusUnauthorized)
}

// Concurrent guesses do not get around the limit.
func TestLimits_GuessesAtTheSameTime(t *testing.T) { bubble.Run(t, testLimits_GuessesAtTheSameTime) }
func testLimits_GuessesAtTheSameTime(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam), limits(new(clock), httpapi.Limits{Failures: 5}))
	responses := make(chan int, 40)
	var guessing sync.WaitGroup
	for range cap(responses) {
		guessing.Go(func() {
			req, err := http.NewRequest("GET", w.url+"/v1/jobs", nil)
			if err == nil {
				req.Header.Set("Authorization", "Bearer x")
				if resp, err := http.DefaultClient.Do(req); err == nil {
					resp.Body.Close()
					responses <- resp.StatusCode
				}
			}
		})
	}
	guessing.Wait()
	close(responses)
	count := map[int]int{}
	for status := range responses {
		count[status]++
	}
	require.Equal(t, map[int]int{http.StatusUnauthorized: 5, http.StatusTooManyRequests: 35}, count)
}
