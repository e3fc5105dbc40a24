package vault

import (
	"context"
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
	login  int // its status; with 0, it hangs
	logins int
	others []string // paths of the other requests
}

func (f *faultyVault) RoundTrip(r *http.Request) (*http.Response, error) {
	status := http.StatusOK
	if strings.HasSuffix(r.URL.Path, "/login") {
		status = f.login
		f.logins++
	} else {
		f.others = append(f.others, r.URL.Path)
	}
	if status == 0 {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	const body = `{"wrap_info": {"token": "t"}, "auth": {"client_token": "u"}}`
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func (f *faultyVault) process(cache string) *Vault {
	files := Files{Logins: Logins{"shop": {RoleID: "r", SecretID: "s"}}, client: &http.Client{Transport: f}}
	return &Vault{URL: "http://vault.invalid", Files: func() Files { return files }, CacheDir: cache}
}

var shopTask = &record.Task{Job: "shop/prod/api"}

func TestProbe_LogsIn(t *testing.T) {
	sign := func(context.Context, *record.Task, string) (string, error) { return "signed", nil }
	for name, job := range map[string]string{"AppRole": shopTask.Job, "JWT": "web/prod/api"} {
		for _, status := range []int{400, 403, 429, 472, 474, 503} {
			synctest.Test(t, func(t *testing.T) {
				f := &faultyVault{login: 200}
				v := f.process("")
				v.JWT = &JWT{Path: "jwt", Role: "{team}", Sign: sign}
				require.NoError(t, v.Probe(t.Context(), job), name)
				require.Equal(t, []string{"/v1/sys/wrapping/unwrap", "/v1/auth/token/revoke-self"}, f.others, name)
				f.login = status
				time.Sleep(recentLogin)
				require.Error(t, v.Probe(t.Context(), job), "%s %d", name, status)
			})
		}
	}
}

func TestProbe_SharesARecentLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &faultyVault{login: 200}
		v := f.process("")
		for range 3 {
			require.NoError(t, v.Probe(t.Context(), shopTask.Job))
		}
		require.Equal(t, 1, f.logins)
	})
}

func TestRejectedLogin_IsRetriedSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, cache := &faultyVault{login: 400}, t.TempDir()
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
