package secrets

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// fakeIssuer issues tokens that consist of their expiry, and requires the key of its last response.
type fakeIssuer struct{ status, issued, expiries atomic.Int32 }

func (f *fakeIssuer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	var req api.IdentityTokensRequest
	err := json.NewDecoder(r.Body).Decode(&req)
	switch {
	case r.URL.Path == api.SecretsPath:
		w.WriteString("{}")
	case f.status.Load() != 0:
		w.WriteHeader(int(f.status.Load()))
	case req.Key != fmt.Sprint(f.issued.Load()) || req.Renewal != (f.issued.Load() > 0):
		w.WriteHeader(http.StatusForbidden)
	default:
		err = json.NewEncoder(w).Encode(api.IdentityTokens{
			Tokens: map[string][]byte{"identity.jwt": time.Now().Add(time.Hour).AppendFormat(nil, time.RFC3339Nano)},
			TTL:    api.Duration(time.Hour), Key: fmt.Sprint(f.issued.Add(1)),
		})
	}
	return w.Result(), err
}

func TestIdentity_Renewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := new(fakeIssuer)
		s := &Secrets{schedulers: &http.Client{Transport: f}, task: Task{
			Key: "0", Identity: &api.Identity{Audience: "a"}, OnExpiry: func(string) { f.expiries.Add(1) },
			FindLeader: func(ctx context.Context, refresh bool) (string, error) {
				if refresh { // the agent is down
					<-ctx.Done()
				}
				return "http://scheduler.invalid", ctx.Err()
			},
		}}
		ctx, stop := context.WithCancel(t.Context())
		require.NoError(t, s.open(ctx))
		defer s.Close()
		stop() // a task that is stopping still needs tokens
		dir, _, err := s.WriteFiles(Access{Owner: process.CurrentUser()})
		require.NoError(t, err)
		require.Empty(t, s.Variables())
		remainingAfter := func(d time.Duration) time.Duration {
			time.Sleep(d)
			synctest.Wait()
			token, err := os.ReadFile(filepath.Join(dir, "identity.jwt"))
			require.NoError(t, err)
			require.Equal(t, "***", s.Mask(string(token)))
			expiry, err := time.Parse(time.RFC3339Nano, string(token))
			require.NoError(t, err)
			return time.Until(expiry)
		}
		for range 120 {
			require.GreaterOrEqual(t, remainingAfter(time.Minute), 45*time.Minute)
		}
		require.LessOrEqual(t, f.issued.Load(), int32(11))

		f.status.Store(http.StatusServiceUnavailable)
		require.Negative(t, remainingAfter(3*time.Hour))
		f.status.Store(0)
		require.Positive(t, remainingAfter(3*time.Minute))
		require.Zero(t, f.expiries.Load(), "an outage replaces no task")

		f.status.Store(http.StatusForbidden)
		remainingAfter(25 * time.Minute)
		require.Zero(t, f.expiries.Load(), "neither does a brief rejection")
		require.Positive(t, remainingAfter(25*time.Minute))
		require.EqualValues(t, 1, f.expiries.Load())
		s.Close()
		require.NoDirExists(t, dir)
	})
}
