package vault

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// faultyVault is a Vault without sockets, for the fake clock.
type faultyVault struct {
	health, login int // statuses; with 0, it hangs
	logins        int
}

func (f *faultyVault) RoundTrip(r *http.Request) (*http.Response, error) {
	status := f.health
	if r.URL.Path != "/v1/sys/health" {
		status = f.login
		f.logins++
	}
	if status == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(`{"wrap_info": {"token": "t"}}`))}, nil
}

func (f *faultyVault) process(cache string) *Vault {
	files := Files{Logins: Logins{"shop": {RoleID: "r", SecretID: "s"}}, client: &http.Client{Transport: f}}
	return &Vault{URL: "http://vault.invalid", Files: func() Files { return files }, CacheDir: cache}
}

var shopTask = &record.Task{Job: "shop/prod/api"}

func TestProbe_UsesNoLogin(t *testing.T) {
	for status, works := range map[int]bool{200: true, 429: true, 403: true, 502: false, 503: false} {
		f := &faultyVault{health: status}
		require.Equal(t, works, f.process("").Probe(t.Context(), shopTask.Job) == nil, status)
		require.Zero(t, f.logins)
	}
}

func TestRejectedLogin_IsRetriedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cache := &faultyVault{health: 200, login: 400}, t.TempDir()
		var v *Vault
		for range 120 {
			v = f.process(cache)
			_, err := v.LogIn(t.Context(), shopTask, inVault)
			require.Error(t, err)
			time.Sleep(10 * time.Second)
		}
		require.Equal(t, 2, f.logins, "in 20 minutes, despite restarts")
		f.login = 200
		require.ErrorContains(t, v.Probe(t.Context(), shopTask.Job), "wrong or has expired")
		time.Sleep(30 * time.Second)
		require.NoError(t, v.Probe(t.Context(), shopTask.Job))
	})
}

func TestLogIn_BlamesAVaultThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := new(faultyVault).process("").LogIn(t.Context(), shopTask, inVault)
		require.ErrorContains(t, err, "Vault at http://vault.invalid cannot be reached")
		require.Less(t, time.Since(began), 15*time.Second, "an executor waits no longer")
	})
}
